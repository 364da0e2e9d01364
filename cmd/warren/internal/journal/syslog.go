package journal

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/settings"
)

// syslogFormat turns the log's JSON lines into syslog messages. It is not safe for concurrent use.
type syslogFormat struct {
	to             io.Writer // gets one message for each Write
	rfc5424, json  bool
	facility, pid  int
	host, identity string
}

// identityMax is the longest APP-NAME of RFC 5424.
const identityMax = 48

// newSyslogFormat reads the format from the settings. The caller sets its output.
func newSyslogFormat(v *settings.Values) (*syslogFormat, error) {
	host, _ := os.Hostname() // a message may do without
	f := &syslogFormat{
		rfc5424: v.Text("log.syslog.protocol") == "rfc5424" || v.Text("log.syslog.transport") == "tls", json: v.Text("log.syslog.formatter") == "json",
		facility: slices.Index(settings.Facilities, v.Text("log.syslog.facility")), pid: os.Getpid(),
		host: cmp.Or(host, "-"), identity: v.Text("log.syslog.identity"),
	}
	if f.rfc5424 && v.Text("log.syslog.protocol") == "rfc3164" {
		return nil, fmt.Errorf("%s: log.syslog.protocol: rfc3164 is not for TLS; write rfc5424", v.Where("log.syslog.protocol"))
	}
	if f.identity == "" || len(f.identity) > identityMax || strings.ContainsFunc(f.identity, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, fmt.Errorf("%s: log.syslog.identity: %q is not one word of up to %d ASCII characters", v.Where("log.syslog.identity"), f.identity, identityMax)
	}
	return f, nil
}

// Write implements io.Writer, for lines of the audit log.
func (f *syslogFormat) Write(line []byte) (int, error) { return f.WriteLevel(zerolog.InfoLevel, line) }

// WriteLevel implements zerolog.LevelWriter.
func (f *syslogFormat) WriteLevel(level zerolog.Level, line []byte) (int, error) {
	var message bytes.Buffer
	if priority := 8*f.facility + severity(level); f.rfc5424 {
		fmt.Fprintf(&message, "<%d>1 %s %s %s %d - - ", priority, time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"), f.host, f.identity, f.pid)
	} else {
		name, _, _ := strings.Cut(f.host, ".") // RFC 3164, 4.1.2
		fmt.Fprintf(&message, "<%d>%s %s %s[%d]: ", priority, time.Now().Format(time.Stamp), name, f.identity, f.pid)
	}
	var body io.Writer = &message
	if !f.json {
		body = messageWriter(&message)
	}
	if _, err := body.Write(line); err != nil {
		return 0, err
	}
	_, err := f.to.Write(bytes.TrimSuffix(message.Bytes(), []byte("\n")))
	return len(line), err
}

// severity returns the number of RFC 5424, 6.2.1, for a level.
func severity(level zerolog.Level) int {
	switch {
	case level <= zerolog.DebugLevel:
		return 7
	case level == zerolog.WarnLevel:
		return 4
	case level == zerolog.ErrorLevel:
		return 3
	case level == zerolog.FatalLevel, level == zerolog.PanicLevel:
		return 2
	}
	return 6
}
