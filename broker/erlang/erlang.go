// Package erlang owns how RabbitMQ's refusals print JSON values and lists: as terms of Erlang, with its line breaks. The values of
// AMQP's field tables are printed by protocol.ErlangTerm.
package erlang

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// Columns is how wide a list or a pair may be before its elements stand below each other.
const Columns = 78

// Null is a null that JSON gave, where nil stands for a value that was not given.
type Null struct{}

// Term prints a decoded JSON value as RabbitMQ's refusals show it: an Erlang term.
func Term(value any) string {
	switch v := value.(type) {
	case nil, Null:
		return "null"
	case string:
		if v == "" {
			return "<<>>"
		}
		return protocol.ErlangBinary([]byte(v))
	case []any:
		parts := make([]string, len(v))
		for i, element := range v {
			parts[i] = Term(element)
		}
		return List(parts)
	case map[string]any:
		parts := make([]string, 0, len(v))
		for _, name := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, Term(name)+" => "+Term(v[name]))
		}
		return "#{" + strings.Join(parts, ",") + "}"
	}
	return fmt.Sprint(value)
}

// List joins printed terms, below each other if they do not fit into a line.
func List(parts []string) string {
	line := "[" + strings.Join(parts, ",") + "]"
	if len(line) <= Columns {
		return line
	}
	return "[" + strings.Join(parts, ",\n ") + "]"
}

// PropertyList prints the named values as a list of pairs.
func PropertyList(values map[string]any, names []string) string {
	parts := make([]string, len(names))
	for i, name := range names {
		parts[i] = "{" + Term(name) + "," + Term(values[name]) + "}"
	}
	return List(parts)
}
