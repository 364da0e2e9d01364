//go:build !noetcd

package etcdmeta

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"go.uber.org/zap/zapcore"
)

// panicAdvice adds advice for the operator to the panic of a member that finds that it has lost entries.
type panicAdvice struct{ *EmbedOptions }

// OnWrite implements zapcore.CheckWriteHook.
func (w panicAdvice) OnWrite(e *zapcore.CheckedEntry, fields []zapcore.Field) {
	if strings.HasPrefix(e.Message, "tocommit(") {
		e.Message = fmt.Sprintf("%s is an old copy, or has lost its end. If the node has newer data elsewhere, start it with those alone; "+
			"else run rabbitmqctl forget_cluster_node %s on another node, and join anew. etcd says: %s", w.Dir, w.Name, e.Message)
	}
	zapcore.WriteThenPanic.OnWrite(e, fields)
}

// repeatsMost is how often a minute the same message is logged: etcd warns of each heartbeat that it cannot send, and of each slow request.
const repeatsMost = 3

// serverLog returns the log of an embedded member.
func serverLog(logger zerolog.Logger) zapcore.Core {
	return zapcore.NewSamplerWithOptions(zapCore{logger}, time.Minute, repeatsMost, 0)
}

// zapCore passes etcd's warnings and errors to the log, and drops the rest.
type zapCore struct{ logger zerolog.Logger }

// The methods of zapcore.Core.
func (zapCore) Enabled(l zapcore.Level) bool        { return l >= zapcore.WarnLevel }
func (c zapCore) With([]zapcore.Field) zapcore.Core { return c }
func (zapCore) Sync() error                         { return nil }
func (c zapCore) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return to.AddCore(e, c)
	}
	return to
}

// ignoredWarnings appear at every start and need no action. Those about the storage version come from a member that leads immediately; it
// checks again every few seconds.
var ignoredWarnings = []string{
	"Running http and grpc server on single port", "exceeded recommended request limit", "simple token is not cryptographically signed",
	"Failed to detect schema version", "failed to update storage version",
}

// absenceDetails accompany the warning "peer became inactive" for each stream and each retry. They are logged at level debug.
var absenceDetails = []string{
	"lost TCP streaming connection with remote peer", "closed TCP streaming connection with remote peer", "failed to find remote peer in cluster",
	"failed to reach the peer URL", "failed to get version",
}

// listenerClosed matches the errors with which etcd's servers end at every stop.
var listenerClosed = regexp.MustCompile(`^(mux: (server|listener) closed|grpc: the server has been stopped|http: Server closed|accept .*: use of closed network connection)$`)

// backlogged is the error of a member that has many entries to apply. One that starts retries without a pause, and warns each time.
const backlogged = "etcdserver: too many requests"

// fieldMax is how many bytes of a field are logged: etcd quotes a slow request in full, and one may have megabytes.
const fieldMax = 1000

func (c zapCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if slices.ContainsFunc(ignoredWarnings, func(known string) bool { return strings.HasPrefix(e.Message, known) }) {
		return nil
	}
	all := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(all)
	}
	if text, is := all.Fields["error"].(string); is && (text == backlogged || listenerClosed.MatchString(text)) {
		return nil
	}
	for name, value := range all.Fields {
		if text, is := value.(string); is && len(text) > fieldMax {
			all.Fields[name] = strings.ToValidUTF8(text[:fieldMax], "") + "..."
		}
	}
	level := zerolog.WarnLevel
	if e.Level > zapcore.WarnLevel {
		level = zerolog.ErrorLevel
	} else if slices.Contains(absenceDetails, e.Message) {
		level = zerolog.DebugLevel
	}
	c.logger.WithLevel(level).Fields(all.Fields).Str("from", "etcd").Msg(e.Message)
	return nil
}
