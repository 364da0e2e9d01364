package selector

import (
	"bytes"
	"cmp"
	"math"

	"github.com/warrenmq/warren/broker/erlang"
	"github.com/warrenmq/warren/protocol"
)

// value is the result of an expression. The zero value is SQL's NULL, which as a condition is unknown.
type value struct {
	kind    kind
	whole   bool    // a number that integer holds exactly
	integer int64   // also a truth value, as 0 or 1
	float   float64 // of any number
	text    []byte  // borrowed from the headers
}

// kind is the type of a value. Values of different types compare in this order, as in RabbitMQ: any string is greater than any number.
type kind uint8

const (
	null   kind = iota
	opaque      // a header of a type that JMS does not have, such as a table
	number
	boolean
	text
)

func integerOf(n int64) value { return value{kind: number, whole: true, integer: n, float: float64(n)} }

func floatOf(f float64) value { return value{kind: number, float: f} }

func truth(holds bool) value {
	if holds {
		return value{kind: boolean, integer: 1}
	}
	return value{kind: boolean}
}

// truthIf returns a truth value if it is known, else unknown.
func truthIf(known, holds bool) value {
	if !known {
		return value{}
	}
	return truth(holds)
}

// is reports whether v is that truth value.
func (v value) is(holds bool) bool { return v.kind == boolean && (v.integer == 1) == holds }

// literal returns the value of a term that is a constant.
func literal(term any) (v value, isLiteral bool) {
	switch t := term.(type) {
	case int64:
		return integerOf(t), true
	case float64:
		return floatOf(t), true
	case string:
		return value{kind: text, text: []byte(t)}, true
	case erlang.Symbol:
		return truth(t == "true"), t == "true" || t == "false"
	}
	return value{}, false
}

// header returns the value of a header: null if it is absent or void.
func header(headers protocol.RawTable, name string) value {
	raw, present := headers.Lookup(name)
	if !present || raw.Tag == 'V' {
		return value{}
	}
	if octets, ok := raw.Bytes(); ok {
		return value{kind: text, text: octets}
	}
	if n, ok := raw.Int(); ok {
		return integerOf(n)
	}
	if f, ok := raw.Float(); ok {
		return floatOf(f)
	}
	if holds, ok := raw.Bool(); ok {
		return truth(holds)
	}
	return value{kind: opaque}
}

// compare orders two values. known is false if one of them has no place in the order.
func compare(a, b value) (order int, known bool) {
	switch {
	case !a.ordered() || !b.ordered():
		return 0, false
	case a.kind != b.kind:
		return cmp.Compare(a.kind, b.kind), true
	case a.kind == text:
		return bytes.Compare(a.text, b.text), true
	case a.kind == boolean || a.whole && b.whole:
		return cmp.Compare(a.integer, b.integer), true
	}
	return cmp.Compare(a.float, b.float), true
}

func (v value) ordered() bool { return v.kind > opaque && !math.IsNaN(v.float) }
