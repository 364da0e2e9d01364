package journal

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/settings"
)

// layout turns the log's JSON lines into the lines of RabbitMQ's formatters, for collectors that expect those. It is not safe for
// concurrent use.
type layout struct {
	to         io.Writer
	json       bool
	timeFormat string   // a key of timeLayouts
	levels     []string // names, from debug to critical
	template   string
	variable   *regexp.Regexp // in template
	renamed    [][2]string    // fields that come first, with their new names; "-" drops one, and "*" is all others
	verbosity  map[string]int // by level, or "*"
}

// timeLayouts are the values of time_format. Those without a layout count from the epoch.
var timeLayouts = map[string]string{
	"rfc3339_space": "2006-01-02 15:04:05.000000-07:00", "rfc3339_T": "2006-01-02T15:04:05.000000-07:00", "lager_default": "2006-01-02 15:04:05.000",
	"epoch_usecs": "", "epoch_secs": "",
}

// levelNames are the values of level_format.
var levelNames = map[string]string{
	"lc": "debug info warning error critical", "lc3": "dbg inf wrn err crt", "lc4": "dbug info warn erro crit",
	"uc": "DEBUG INFO WARNING ERROR CRITICAL", "uc3": "DBG INF WRN ERR CRT", "uc4": "DBUG INFO WARN ERRO CRIT",
}

// readLayout returns the layout of an output, such as log.console; nil if the settings ask for none. The caller sets its writer.
func readLayout(v *settings.Values, output string) (*layout, error) {
	prefix := output + ".formatter."
	if !slices.ContainsFunc(settings.LayoutKeys, func(key string) bool { return v.Said(prefix + key) }) {
		return nil, nil
	}
	text := func(key, otherwise string) string { return cmp.Or(strings.Trim(v.Text(prefix+key), `"`), otherwise) }
	invalid := func(key, wanted string) error {
		return fmt.Errorf("%s: %s%s: %q is not %s; the lines keep Warren's own layout", v.Where(prefix+key), prefix, key, text(key, ""), wanted)
	}
	l := &layout{
		json: v.Text(output+".formatter") == "json", timeFormat: text("time_format", "rfc3339_space"), levels: strings.Fields(levelNames[text("level_format", "lc")]),
		template: text("plaintext.format", "$time [$level] $pid $msg"), variable: regexp.MustCompile(`\$\w+`), verbosity: map[string]int{},
	}
	if _, known := timeLayouts[l.timeFormat]; !known {
		return nil, invalid("time_format", oneOf(timeLayouts))
	}
	if len(l.levels) == 0 {
		return nil, invalid("level_format", oneOf(levelNames))
	}
	for word := range strings.FieldsSeq(text("json.field_map", "time level msg")) {
		name, to, _ := strings.Cut(word, ":")
		l.renamed = append(l.renamed, [2]string{name, cmp.Or(to, name)})
	}
	for word := range strings.FieldsSeq(text("json.verbosity_map", "")) {
		level, number, _ := strings.Cut(word, ":")
		n, err := strconv.Atoi(number)
		if err != nil {
			return nil, invalid("json.verbosity_map", "a list such as info:2 *:0")
		}
		l.verbosity[level] = n
	}
	return l, nil
}

func oneOf(values map[string]string) string {
	return "one of " + strings.Join(slices.Sorted(maps.Keys(values)), ", ")
}

// Write implements io.Writer, for lines of the audit log.
func (l *layout) Write(line []byte) (int, error) { return l.WriteLevel(zerolog.InfoLevel, line) }

// WriteLevel implements zerolog.LevelWriter.
func (l *layout) WriteLevel(level zerolog.Level, line []byte) (int, error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(line, &fields); err != nil {
		return 0, err
	}
	rank := min(max(level, zerolog.DebugLevel), zerolog.FatalLevel) - zerolog.DebugLevel
	fields["time"], fields["level"] = l.timeOf(fields["time"]), quoted(l.levels[rank])
	fields["msg"] = fields["message"]
	if delete(fields, "message"); fields["msg"] == nil {
		fields["msg"] = quoted("")
	}
	var out []byte
	if l.json {
		out = l.object(fields, strings.Fields(levelNames["lc"])[rank])
	} else {
		out = l.text(fields, line)
	}
	_, err := l.to.Write(append(out, '\n'))
	return len(line), err
}

// timeOf formats the time of a line, which is in milliseconds since the epoch unless the line is of the audit log.
func (l *layout) timeOf(stamp []byte) json.RawMessage {
	at := time.Now()
	if ms, err := strconv.ParseInt(string(stamp), 10, 64); err == nil {
		at = time.UnixMilli(ms)
	}
	switch {
	case timeLayouts[l.timeFormat] != "":
		return quoted(at.Format(timeLayouts[l.timeFormat]))
	case l.timeFormat == "epoch_usecs":
		return strconv.AppendInt(nil, at.UnixMicro(), 10)
	case l.json:
		return strconv.AppendInt(nil, at.Unix(), 10)
	}
	return fmt.Appendf(nil, "%d.%06d", at.Unix(), at.Nanosecond()/1000)
}

func quoted(text string) json.RawMessage {
	encoded, _ := json.Marshal(text) // a string cannot fail
	return encoded
}

// object returns the fields as a JSON object: first those that are named, then the others.
func (l *layout) object(fields map[string]json.RawMessage, level string) []byte {
	for _, key := range []string{"*", level} {
		if n, has := l.verbosity[key]; has {
			fields["verbosity"] = strconv.AppendInt(nil, int64(n), 10)
		}
	}
	var pairs [][]byte
	move := func(name, to string) {
		if value := fields[name]; value != nil && to != "-" {
			pairs = append(pairs, fmt.Appendf(nil, "%s:%s", quoted(to), value))
		}
		delete(fields, name)
	}
	for _, names := range l.renamed {
		move(names[0], names[1])
	}
	if !slices.Contains(l.renamed, [2]string{"*", "-"}) {
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			move(name, name)
		}
	}
	return fmt.Appendf(nil, "{%s}", bytes.Join(pairs, []byte(",")))
}

// text fills in the template. Values keep the escapes of JSON, so that a name cannot begin a line of its own.
func (l *layout) text(fields map[string]json.RawMessage, line []byte) []byte {
	return l.variable.ReplaceAllFunc([]byte(l.template), func(variable []byte) []byte {
		switch name := string(variable[1:]); {
		case name == "msg":
			var message bytes.Buffer
			_, _ = messageWriter(&message).Write(line) // it has been decoded once
			return bytes.TrimSuffix(message.Bytes(), []byte("\n"))
		case name == "pid": // collectors expect the form of an Erlang process
			return []byte("<0.0.0>")
		case fields[name] == nil:
			return []byte("<unknown " + name + ">")
		default:
			return bytes.TrimSuffix(bytes.TrimPrefix(fields[name], []byte(`"`)), []byte(`"`))
		}
	})
}

// messageWriter writes a JSON line of the log as its message and fields, without time and level.
func messageWriter(to io.Writer) io.Writer {
	return zerolog.ConsoleWriter{Out: to, NoColor: true, PartsOrder: []string{zerolog.MessageFieldName}}
}
