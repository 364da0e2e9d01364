package events

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/protocol"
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

// headersMax bounds the headers of an event, which must fit into one frame: half of the default frame_max.
const headersMax = 64 << 10

// fitted encodes headers. If they are too large, it replaces every value that takes more than its share by a note.
func fitted(headers protocol.Table) protocol.RawTable {
	raw := headers.Raw()
	if len(raw) <= headersMax {
		return raw
	}
	raw = nil
	for _, f := range headers {
		if size := len(protocol.Table{f}.Raw()); size > headersMax/len(headers) {
			f.Value = fmt.Sprintf("(%d bytes: too large for an event)", size)
		}
		raw = protocol.AppendField(raw, f.Key, f.Value)
	}
	return raw
}
