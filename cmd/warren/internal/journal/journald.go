package journal

import (
	"bytes"
	"fmt"
	"io"

	journald "github.com/coreos/go-systemd/v22/journal"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/logs"
)

// journaldFormat puts its priority before each line, which systemd's journal takes off again: without one, errors count as info there.
// It is not safe for concurrent use.
type journaldFormat struct {
	to   io.Writer
	body zerolog.LevelWriter // formats a JSON line into line
	line bytes.Buffer
}

// setBody takes the format of an output that writes to f.line.
func (f *journaldFormat) setBody(o logs.Output) {
	if !o.JSON {
		o.Writer = logs.Text(o.Writer)
	}
	f.body = zerolog.MultiLevelWriter(o.Writer)
}

// Write implements io.Writer, for lines of the audit log.
func (f *journaldFormat) Write(line []byte) (int, error) {
	return f.WriteLevel(zerolog.InfoLevel, line)
}

// WriteLevel implements zerolog.LevelWriter.
func (f *journaldFormat) WriteLevel(level zerolog.Level, line []byte) (int, error) {
	f.line.Reset()
	f.line.WriteString(priority(level))
	if _, err := f.body.WriteLevel(level, line); err != nil {
		return 0, err
	}
	_, err := f.to.Write(f.line.Bytes())
	return len(line), err
}

func priority(level zerolog.Level) string { return fmt.Sprintf("<%d>", severity(level)) }

// ErrorPrefix returns what goes before an error on standard error: its priority if that is systemd's journal, else nothing.
func ErrorPrefix() string {
	if is, _ := journald.StderrIsJournalStream(); is {
		return priority(zerolog.ErrorLevel)
	}
	return ""
}
