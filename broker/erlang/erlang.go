// Package erlang formats JSON values and lists as RabbitMQ's error messages and tools do: as Erlang terms, with Erlang's line breaks. Values of AMQP
// field tables are formatted by protocol.ErlangTerm. It also parses the terms in which LDAP queries and JMS selectors are written.
package erlang

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/warrenmq/warren/protocol"
)

// Columns is the width beyond which a list or pair is printed with one element per line.
const Columns = 78

// Null is an explicit JSON null, for contexts in which nil means an absent value.
type Null struct{}

// Term formats a decoded JSON value as an Erlang term.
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

// List joins formatted terms, one per line if they do not fit on one.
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
