// Package fields converts AMQP field tables and properties to and from the JSON of the HTTP API.
//
//  1. Object and Properties convert AMQP values to JSON.
//  2. Arguments and ReadProperties read them from a request body, and reject what AMQP could not carry.
//  3. Hash hashes a table as RabbitMQ does.
package fields

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/property"
	"github.com/warrenmq/warren/protocol"
)

// Object converts a field table to JSON.
func Object(t protocol.Table) api.Object {
	o := make(api.Object, len(t))
	for _, f := range t {
		if _, twice := o[f.Key]; !twice {
			o[f.Key] = Value(f.Value)
		}
	}
	return o
}

// Value converts a field value to JSON. Types that JSON lacks are represented as in RabbitMQ.
func Value(value any) any {
	switch v := value.(type) {
	case nil:
		return "undefined"
	case protocol.Table:
		return Object(v)
	case protocol.Array:
		return api.Each(v, Value)
	case protocol.Decimal: // RabbitMQ prints the scale, a point, and the value
		return json.Number(strconv.Itoa(int(v.Scale)) + "." + strconv.FormatUint(uint64(v.Value), 10))
	case protocol.Timestamp:
		return uint64(v)
	case string:
		return text(v)
	case []byte:
		return text(string(v))
	case float32:
		return jsonFloat(float64(v))
	case float64:
		return jsonFloat(v)
	}
	return value
}

// base64Line is the line length of base64 output.
const base64Line = 76

// text returns bytes unchanged if they are valid UTF-8, and otherwise in base64.
func text(octets string) string {
	if utf8.ValidString(octets) {
		return octets
	}
	var b strings.Builder
	b.WriteString("Not UTF-8, base64 is: ")
	rest := base64.StdEncoding.EncodeToString([]byte(octets))
	for ; len(rest) >= base64Line; rest = rest[base64Line:] {
		b.WriteString(rest[:base64Line] + "\n")
	}
	return b.String() + rest
}

func jsonFloat(f float64) any {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return nil
	}
	return api.Float(f)
}

// readTable converts a JSON object to a field table: integers become long, fractions double. It rejects what AMQP could not carry: tables
// nested too deeply or larger than a frame.
func readTable(o api.Object) (protocol.Table, error) {
	t, err := readTableAt(o, 1)
	if err == nil && len(t.Raw()) > tableMax {
		return nil, api.BadRequest("a table of more than " + strconv.Itoa(tableMax) + " octets")
	}
	return t, err
}

// tableMax is the maximum size of a table in bytes: it must fit into the largest frame sent to clients.
const tableMax = 128 << 10

func readTableAt(o api.Object, depth int) (protocol.Table, error) {
	if depth > protocol.TableDepthMax {
		return nil, errTooDeep
	}
	t := make(protocol.Table, 0, len(o))
	for _, key := range slices.Sorted(maps.Keys(o)) {
		if len(key) > math.MaxUint8 {
			return nil, api.BadRequest("a name of more than 255 octets")
		}
		value, err := readField(o[key], depth+1)
		if err != nil {
			return nil, err
		}
		t = append(t, protocol.Field{Key: key, Value: value})
	}
	return t, nil
}

var errTooDeep = api.BadRequest("tables and lists lie too deep in each other")

// readField converts a JSON value to a field value. depth is its nesting depth if it is a table or a list.
func readField(value any, depth int) (any, error) {
	switch v := value.(type) {
	case nil:
		return nil, api.BadRequest("null_not_allowed")
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n, nil
		}
		f, err := v.Float64()
		if err != nil {
			return nil, api.BadRequest("a number that is too large: " + v.String())
		}
		return f, nil
	case api.Object:
		return readTableAt(v, depth)
	case []any:
		if depth > protocol.TableDepthMax {
			return nil, errTooDeep
		}
		out := make(protocol.Array, len(v))
		for i, element := range v {
			var err error
			if out[i], err = readField(element, depth+1); err != nil {
				return nil, err
			}
		}
		return out, nil
	}
	return value, nil // a string or a boolean
}

// Arguments reads the arguments in a body. An empty list counts as an empty object.
func Arguments(body api.Object) (protocol.RawTable, error) {
	o, isObject := api.OrNone(body["arguments"])
	if !isObject {
		return nil, api.BadRequest("arguments should be an object")
	}
	if o == nil {
		return nil, nil
	}
	t, err := readTable(o)
	return t.Raw(), err
}

// ReadProperties encodes the properties of a message from JSON.
func ReadProperties(o api.Object) (protocol.Properties, error) {
	var l protocol.PropertyList
	for _, p := range property.All {
		value, given := o[p.Name]
		if !given {
			continue
		}
		if err := readProperty(p, &l, value); err != nil {
			return nil, err
		}
		l.Present |= p.Flag
	}
	return l.Append(nil), nil
}

// readProperty reads one property.
func readProperty(p property.Property, l *protocol.PropertyList, value any) error {
	n, isInteger := api.Integer(value)
	switch into := p.In(l).(type) {
	case *protocol.RawTable:
		o, isObject := api.OrNone(value)
		if !isObject || value == nil {
			return api.BadRequest([]any{"not_object", p.Name})
		}
		t, err := readTable(o)
		*into = t.Raw()
		return err
	case *uint8:
		if !isInteger || n < 0 || n > math.MaxUint8 {
			return api.BadRequest([]any{"not_int", p.Name})
		}
		*into = uint8(n)
	case *uint64:
		if !isInteger {
			return api.BadRequest([]any{"not_int", p.Name})
		}
		*into = uint64(n)
	case *string:
		s, isText := value.(string)
		if !isText || len(s) > math.MaxUint8 {
			return api.BadRequest([]any{"not_string", p.Name})
		}
		*into = s
	}
	return nil
}

// Properties converts message properties to JSON. As in RabbitMQ, no properties yield an empty list.
func Properties(raw protocol.Properties) any {
	o := api.Object{}
	for name, value := range property.Of(raw) {
		switch v := value.(type) {
		case protocol.RawTable:
			value = Object(v.Decode())
		case string:
			value = Readable([]byte(v))
		}
		o[name] = value
	}
	if len(o) == 0 {
		return []any{}
	}
	return o
}

// Readable converts bytes to a string that JSON can hold. Invalid UTF-8 is read as Latin-1.
func Readable(b []byte) string {
	if utf8.Valid(b) {
		return string(b)
	}
	runes := make([]rune, len(b))
	for i, c := range b {
		runes[i] = rune(c)
	}
	return string(runes)
}
