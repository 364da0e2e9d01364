package logs

import (
	"bytes"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/rs/zerolog"
)

// text formats lines as zerolog.ConsoleWriter does. That decodes each line into a map, which is a seventh of the cost of a short
// connection, so lines of plain words and integers are formatted here. It is not safe for concurrent use.
type text struct {
	console zerolog.ConsoleWriter
	fields  []field
	out     []byte
}

// Text returns a writer that takes JSON lines of the log, and writes them as text. It is not safe for concurrent use.
func Text(to io.Writer) io.Writer {
	return &text{console: zerolog.ConsoleWriter{Out: to, NoColor: true, TimeFormat: timeFormat}}
}

type field struct{ key, value []byte }

// Write implements io.Writer, for one JSON object.
func (t *text) Write(line []byte) (int, error) {
	if !t.format(line) {
		return t.console.Write(line)
	}
	_, err := t.console.Out.Write(t.out)
	return len(line), err
}

// format formats a line into out if it is plain and of level info.
func (t *text) format(line []byte) bool {
	rest, info := bytes.CutPrefix(line, []byte(`{"level":"info"`))
	rest, whole := bytes.CutSuffix(rest, []byte("}\n"))
	if !info || !whole || !t.split(rest) || len(t.fields) < 2 {
		return false
	}
	others, stamp, message := t.fields[:len(t.fields)-2], t.fields[len(t.fields)-2], t.fields[len(t.fields)-1]
	ms, err := strconv.ParseInt(string(stamp.value), 10, 64)
	if err != nil || string(stamp.key) != "time" || string(message.key) != "message" || len(message.value) == 0 {
		return false
	}
	t.out = append(append(time.UnixMilli(ms).AppendFormat(t.out[:0], timeFormat), " INF "...), message.value...)
	slices.SortFunc(others, func(a, b field) int { return bytes.Compare(a.key, b.key) })
	for i, f := range others {
		if slices.Contains(special, string(f.key)) || i > 0 && bytes.Equal(f.key, others[i-1].key) {
			return false
		}
		t.out = append(append(append(t.out, ' '), f.key...), '=')
		if bytes.IndexByte(f.value, ' ') >= 0 {
			t.out = strconv.AppendQuote(t.out, string(f.value))
		} else {
			t.out = append(t.out, f.value...)
		}
	}
	t.out = append(t.out, '\n')
	return true
}

// special are the fields that ConsoleWriter formats specially.
var special = []string{"level", "time", "message", "caller", "error"}

// split parses the fields, each preceded by a comma, and reports whether all are plain.
func (t *text) split(rest []byte) (plain bool) {
	t.fields = t.fields[:0]
	if slices.ContainsFunc(rest, func(b byte) bool { return b < ' ' || b > '~' || b == '\\' }) {
		return false
	}
	for len(rest) > 0 {
		var f field
		if rest, plain = bytes.CutPrefix(rest, []byte(`,"`)); !plain {
			return false
		}
		f.key, rest, _ = bytes.Cut(rest, []byte(`":`))
		if quoted, is := bytes.CutPrefix(rest, []byte(`"`)); is {
			f.value, rest, _ = bytes.Cut(quoted, []byte(`"`))
		} else {
			behind := bytes.TrimLeft(rest, "0123456789")
			f.value, rest = rest[:len(rest)-len(behind)], behind
		}
		t.fields = append(t.fields, f)
	}
	return true
}
