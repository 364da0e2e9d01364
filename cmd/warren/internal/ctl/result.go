package ctl

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// What commands other than lists print with --formatter json: one object, with the keys that RabbitMQ's tools have.

// message is an output of one text, which JSON has as its message.
func message(format string, args ...any) output {
	text := fmt.Sprintf(format, args...)
	return result(text, object{"message": text})
}

// result is an output of a text, for which JSON has some fields.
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

// watchedWriter knows whether anything was written.
type watchedWriter struct {
	io.Writer
	used bool
}

func (w *watchedWriter) Write(p []byte) (int, error) {
	w.used = w.used || len(p) > 0
	return w.Writer.Write(p)
}

// performForJSON is perform for a script that parses the output: a command that has nothing to show says that it has succeeded.
// With - for a file the output is data, and stays as it is.
func (cmd *command) performForJSON(c *call) error {
	stdout := &watchedWriter{Writer: c.Stdout}
	c.Stdout = stdout
	if err := cmd.perform(c); err != nil || stdout.used || slices.Contains(c.args, "-") {
		return err
	}
	node := ""
	if !cmd.offline {
		node, _, _ = c.process() // it may have been told to stop
	}
	return result("", nil).on(node).write(c)
}

// failedCheck is the failure of a health check, with more fields for JSON.
func failedCheck(text string, fields object) error {
	value := object{"result": "error", "message": text}
	maps.Copy(value, fields)
	return &failure{code: exitUnavailable, text: text, plain: true, value: value}
}
