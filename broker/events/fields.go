package events

import (
	"reflect"
	"slices"
	"strings"

	"github.com/rs/zerolog"
)

// fieldsOf formats the fields of a log event as the text log does, each after a space. zerolog gives a hook no access to them, and the
// Logger may be the embedding program's own, so they are read from the event's buffer: a JSON object that is not closed yet.
func fieldsOf(e *zerolog.Event) string {
	buffer := reflect.ValueOf(e).Elem().FieldByName("buf")
	if !buffer.IsValid() || buffer.Type() != reflect.TypeFor[[]byte]() {
		return ""
	}
	var out strings.Builder
	console := zerolog.ConsoleWriter{Out: &out, NoColor: true, PartsOrder: []string{}}
	if _, err := console.Write(slices.Concat(buffer.Bytes(), []byte("}"))); err != nil {
		return ""
	}
	return strings.TrimRight(" "+out.String(), " \n")
}
