package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	httpapi "github.com/warrenmq/warren/broker/management/api"
)

// object is a JSON object of the API.
type object = map[string]any

// nameOf returns the raw name of an object, unlike text, which escapes it for display.
func nameOf(o object) string {
	name, _ := o["name"].(string)
	return name
}

// output is a command's result: either a table, or a value together with its human-readable text.
type output struct {
	columns []string
	rows    [][]any
	text    string
	value   any
	erlang  string // the term for --formatter erlang; "": it is made of the other fields
}

// say returns an output of plain text.
func say(format string, args ...any) output { return output{text: fmt.Sprintf(format, args...)} }

// tabulate returns a table of objects, with one column per field.
func tabulate(objects []object, fields ...string) output {
	return show(objects, each(fields, func(name string) column { return column{name, name} }))
}

// each maps f over a slice. An empty slice yields nil.
func each[T, U any](list []T, f func(T) U) (made []U) {
	for _, one := range list {
		made = append(made, f(one))
	}
	return made
}

func (o output) write(c *call) error {
	switch {
	case c.formatter == "erlang":
		term, err := o.asErlang(c.cmd.name)
		if err == nil && term != "" {
			_, err = fmt.Fprintln(c.Stdout, term)
		}
		return err
	case o.columns != nil:
		return o.writeRows(c)
	case c.formatter == "json" && o.value != nil:
		return writeJSON(c.Stdout, o.value)
	case c.formatter == "json" && o.text != "":
		return writeJSON(c.Stdout, o.text)
	case o.text != "" && c.cmd.offline: // a decrypted value must come back as it was
		_, err := fmt.Fprintln(c.Stdout, strings.TrimRight(o.text, "\n"))
		return err
	case o.text != "":
		return printProse(c.Stdout, strings.TrimRight(o.text, "\n"))
	}
	return nil
}

func writeJSON(w io.Writer, value any) error {
	text, err := marshal(value)
	if err == nil {
		_, err = fmt.Fprintf(w, "%s\n", text)
	}
	return err
}

// marshal encodes JSON without HTML escaping.
func marshal(value any) (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(value)
	return strings.TrimRight(b.String(), "\n"), err
}

func (o output) writeRows(c *call) error {
	switch {
	case c.formatter == "json" || c.formatter == "json_stream":
		return o.writeObjects(c.Stdout, c.formatter == "json")
	case len(o.rows) == 0:
		return nil
	case c.formatter == "pretty_table":
		return writeBox(c.Stdout, o.columns, o.texts(), false)
	}
	rows := o.texts()
	if (!c.has("silent") || c.formatter == "csv") && !c.has("no-table-headers") {
		rows = slices.Insert(rows, 0, o.columns)
	}
	var b strings.Builder
	for _, row := range rows {
		if c.formatter == "csv" {
			b.WriteString(strings.Join(each(row, csvField), ",") + "\n")
		} else {
			b.WriteString(strings.Join(row, "\t") + "\n")
		}
	}
	_, err := io.WriteString(c.Stdout, b.String())
	return err
}

// writeObjects writes one object per line: as an array laid out like that of RabbitMQ's tools, or as separate values.
func (o output) writeObjects(w io.Writer, array bool) error {
	var lines []string
	for _, row := range o.rows {
		var fields []string
		for i, column := range o.columns {
			text, err := marshal(asJSON(row[i]))
			if err != nil {
				return err
			}
			fields = append(fields, fmt.Sprintf("%q:%s", column, text))
		}
		lines = append(lines, "{"+strings.Join(fields, ",")+"}\n")
	}
	all := strings.Join(lines, "")
	if array {
		all = "[\n" + strings.Join(lines, ",") + "]\n"
	}
	_, err := io.WriteString(w, all)
	return err
}

// csvField quotes a field. All fields are quoted.
func csvField(field string) string {
	return `"` + strings.ReplaceAll(httpapi.Inert(field), `"`, `""`) + `"`
}

// texts returns the rows in human-readable form.
func (o output) texts() [][]string {
	return each(o.rows, func(row []any) []string { return each(row, text) })
}

// table is an argument table, which is formatted specially.
type table object

// text formats a value as RabbitMQ's tools do: [a, b] is a list, [{"key",1}] a table.
func text(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		return escapes.Replace(v)
	case []any:
		return "[" + strings.Join(each(v, text), ", ") + "]"
	case []string:
		return "[" + strings.Join(v, ", ") + "]"
	case table:
		return term(object(v))
	case json.RawMessage:
		return string(v)
	case object:
		out, _ := marshal(v) // it was decoded from JSON
		return out
	}
	return fmt.Sprint(value)
}

// escapes replaces control characters, so that a text stays on one line and cannot control the terminal. Backslashes stay as they are:
// scripts compare the patterns that are listed with their own. proseEscapes leaves the lines and tabs of a report or an error.
var escapes, proseEscapes = newEscapes("\t", `\t`, "\n", `\n`), newEscapes("\t", "\t", "\n", "\n")

// newEscapes returns a replacer of control characters, in which the given pairs come first.
func newEscapes(pairs ...string) *strings.Replacer {
	pairs = append(pairs, "\r", `\r`, "\x7f", `\177`)
	for control := range ' ' {
		pairs = append(pairs, string(control), fmt.Sprintf(`\%03o`, control))
	}
	return strings.NewReplacer(pairs...)
}

// printProse writes lines for people, which may contain names that others have chosen.
func printProse(to io.Writer, lines string) error {
	_, err := fmt.Fprintln(to, proseEscapes.Replace(lines))
	return err
}

var inQuotes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// term formats a value within an argument table.
func term(value any) string {
	switch v := value.(type) {
	case nil:
		return "undefined"
	case string:
		return `"` + escapes.Replace(inQuotes.Replace(v)) + `"`
	case object:
		parts := each(sorted(v), func(key string) string { return fmt.Sprintf("{%q,%s}", key, term(v[key])) })
		return "[" + strings.Join(parts, ",") + "]"
	case []any:
		return "[" + strings.Join(each(v, term), ",") + "]"
	}
	return fmt.Sprint(value)
}

// asJSON prepares a value for JSON output. Argument tables take the form [["key","longstr","value"]].
func asJSON(value any) any {
	switch v := value.(type) {
	case nil:
		return ""
	case json.RawMessage:
		return string(v) // RabbitMQ's tools print it as a string
	case table:
		list := []any{}
		for _, key := range sorted(v) {
			list = append(list, []any{key, typeOf(v[key]), v[key]})
		}
		return list
	}
	return value
}

func typeOf(value any) string {
	switch v := value.(type) {
	case string:
		return "longstr"
	case bool:
		return "bool"
	case json.Number:
		if strings.ContainsAny(v.String(), ".eE") {
			return "double"
		}
		return "long"
	case []any:
		return "array"
	case object:
		return "table"
	}
	return "void"
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// writeBox draws a table with lines around its fields; titles may be centred.
func writeBox(w io.Writer, columns []string, rows [][]string, centred bool) error {
	widths := make([]int, len(columns))
	for _, row := range append([][]string{columns}, rows...) {
		for i, field := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(field))
		}
	}
	var b strings.Builder
	line := func() {
		for _, width := range widths {
			b.WriteString("+" + strings.Repeat("-", width+2))
		}
		b.WriteString("+\n")
	}
	put := func(row []string, centred bool) {
		for i, field := range row {
			room, left := widths[i]+2-utf8.RuneCountInString(field), 1
			if centred {
				left = room / 2
			}
			b.WriteString("|" + strings.Repeat(" ", left) + field + strings.Repeat(" ", room-left))
		}
		b.WriteString("|\n")
	}
	line()
	put(columns, centred)
	line()
	for _, row := range rows {
		put(row, false)
	}
	if len(rows) > 0 {
		line()
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// writeTSV writes rows with tabs, for programs such as cut. The cells have no control characters.
func writeTSV(w io.Writer, rows [][]string) error {
	lines := each(rows, func(row []string) string { return strings.Join(each(row, tsvCell), "\t") + "\n" })
	_, err := io.WriteString(w, strings.Join(lines, ""))
	return err
}

// tsvCell quotes only a cell whose own quotes a spreadsheet would remove, which could uncover a formula.
func tsvCell(cell string) string {
	if strings.HasPrefix(strings.TrimSpace(cell), `"`) {
		return `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
	}
	return httpapi.Inert(cell)
}
