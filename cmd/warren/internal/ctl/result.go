package ctl

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// With --formatter json, commands other than lists print one object, with the same keys as RabbitMQ's tools.

// message returns an output of one text, which JSON shows as "message".
func message(format string, args ...any) output {
	text := fmt.Sprintf(format, args...)
	return result(text, object{"message": text})
}

// result returns an output of a text, for which JSON shows the given fields instead.
func result(text string, fields object) output {
	value := object{"result": "ok"}
	maps.Copy(value, fields)
	return output{text: text, value: value}
}

// on adds the node that a result is about.
func (o output) on(node string) output {
	if fields, is := o.value.(object); is && node != "" {
		fields["node"] = node
	}
	return o
}

// watchedWriter records whether anything was written.
type watchedWriter struct {
	io.Writer
	used bool
}

func (w *watchedWriter) Write(p []byte) (int, error) {
	w.used = w.used || len(p) > 0
	return w.Writer.Write(p)
}

// performForJSON is perform for scripts that parse the output: a command without output prints a success object. If a file argument is "-",
// the output is data and is left unchanged.
func (cmd *command) performForJSON(c *call) error {
	stdout := &watchedWriter{Writer: c.Stdout}
	c.Stdout = stdout
	if err := cmd.perform(c); err != nil || stdout.used || slices.Contains(c.args, "-") {
		return err
	}
	node := ""
	if !cmd.offline {
		node, _, _ = c.process() // the command may have stopped it
	}
	return result("", nil).on(node).write(c)
}

// failedCheck returns the failure of a health check, with additional fields for JSON.
func failedCheck(text string, fields object) error {
	value := object{"result": "error", "message": text}
	maps.Copy(value, fields)
	return &failure{code: exitUnavailable, text: text, plain: true, value: value}
}
