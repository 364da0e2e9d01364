package browse

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// Match is a filter: conditions that must all hold. A nil Match matches everything.
type Match struct{ conditions []condition }

// condition compares a field of a message with a value.
type condition struct {
	field  field
	header string // the name, for a headers.NAME field
	by     operator
	text   []byte
	number amount // the text as a number, if it is one
	isText bool   // the text is not a number
}

// value is the value of a field in a message.
type value struct {
	text   []byte
	number amount
	kind   kind
}

// amount is a number. An integer also keeps its exact value: a float64 cannot tell neighbouring 64-bit IDs apart.
type amount struct {
	float   float64
	integer int64
	exact   bool
}

// compare returns -1, 0 or 1; ok is false if either is NaN.
func (a amount) compare(b amount) (order int, ok bool) {
	if a.exact && b.exact {
		return cmp.Compare(a.integer, b.integer), true
	}
	return cmp.Compare(a.float, b.float), !math.IsNaN(a.float) && !math.IsNaN(b.float)
}

type kind uint8

const (
	absent kind = iota
	isText
	isNumber
)

// operator specifies how a field is compared with a value.
type operator string

const (
	equal    operator = "="
	unequal  operator = "!="
	contains operator = "~"
	lacks    operator = "!~"
	less     operator = "<"
	atMost   operator = "<="
	more     operator = ">"
	atLeast  operator = ">="
)

// operators lists all operators; one that is a prefix of another comes after it.
var operators = []operator{unequal, lacks, atMost, atLeast, equal, contains, less, more}

// field is an attribute of a message that a condition can test: how it is extracted, and whether it is a number.
type field struct {
	name    string
	numeric bool     // it has no text
	words   []string // all the values that it can have; nil: any
	of      func(m *Message, nowMs int64) value
}

const headersField = "headers."

var states = []string{queue.StateReady.String(), queue.StateUnacked.String(), queue.StateDelayed.String()}

// reasons are those for which a message is dead-lettered.
var reasons = []string{queue.Rejected.String(), queue.ExpiredTTL.String(), queue.MaxLength.String(), queue.DeliveryLimit.String()}

// fields lists the named fields, other than headers.
var fields = []field{
	{name: "routing_key", of: func(m *Message, _ int64) value { return text(m.RoutingKey, true) }},
	{name: "exchange", of: func(m *Message, _ int64) value { return text(m.Exchange, true) }},
	{name: "body", of: func(m *Message, _ int64) value { return text(m.Body, true) }},
	{name: "size", numeric: true, of: func(m *Message, _ int64) value { return number(len(m.Body), true) }},
	{name: "age", numeric: true, of: age},
	{name: "reason", of: func(m *Message, _ int64) value { return text(death(m, "reason")) }},
	{name: "died_in", of: func(m *Message, _ int64) value { return text(death(m, "queue")) }},
	{name: "state", words: states, of: func(m *Message, _ int64) value { return text([]byte(m.State.String()), true) }},
	{name: "redelivered", words: []string{"true", "false"}, of: func(m *Message, _ int64) value { return truth(m.Redelivered) }},
	{name: "deliveries", numeric: true, of: func(m *Message, _ int64) value { return number(m.Stretch.Deliveries, true) }},
	{name: "offset", numeric: true, of: func(m *Message, _ int64) value { return number(m.Number, m.InStream()) }},
	{name: "priority", numeric: true, of: func(m *Message, _ int64) value { return number(protocol.Properties(m.Props).Priority()) }},
	{name: "delivery_mode", numeric: true, of: func(m *Message, _ int64) value { return number(protocol.Properties(m.Props).DeliveryMode()) }},
	{name: "timestamp", numeric: true, of: func(m *Message, _ int64) value { return number(protocol.Properties(m.Props).Timestamp()) }},
	property("content_type", protocol.Properties.ContentType), property("content_encoding", protocol.Properties.ContentEncoding),
	property("correlation_id", protocol.Properties.CorrelationID), property("reply_to", protocol.Properties.ReplyTo),
	property("expiration", protocol.Properties.Expiration), property("message_id", protocol.Properties.MessageID),
	property("type", protocol.Properties.Type), property("user_id", protocol.Properties.UserID),
	property("app_id", protocol.Properties.AppID), property("cluster_id", protocol.Properties.ClusterID),
}

func property(name string, of func(protocol.Properties) ([]byte, bool)) field {
	return field{name: name, of: func(m *Message, _ int64) value { return text(of(protocol.Properties(m.Props))) }}
}

func text(b []byte, there bool) value {
	if !there {
		return value{}
	}
	return value{text: b, kind: isText}
}

func number[N int | uint8 | uint32 | uint64 | int64 | float64](n N, there bool) value {
	if !there {
		return value{}
	}
	integer, exact := any(n).(int64)
	return value{number: amount{float64(n), integer, exact}, kind: isNumber}
}

func truth(is bool) value { return value{text: strconv.AppendBool(nil, is), kind: isText} }

// age is how long a message has been in its queue, in seconds. If its arrival time is unknown, it counts from its last dead-lettering, or
// else from its timestamp property.
func age(m *Message, nowMs int64) value {
	if m.CameMs != 0 {
		return number(float64(nowMs-m.CameMs)/1000, true)
	}
	if seconds, is := deathTime(m); is {
		return number(float64(nowMs)/1000-float64(seconds), true)
	}
	made, is := protocol.Properties(m.Props).Timestamp()
	return number(float64(nowMs)/1000-float64(made), is)
}

// lastDeath returns the newest x-death entry of a dead letter.
func lastDeath(m *Message) (protocol.RawTable, bool) {
	headers, _ := protocol.Properties(m.Props).Headers()
	deaths, _ := headers.Lookup("x-death")
	list, _ := deaths.Array()
	for one := range list.Each {
		return one.Table()
	}
	return nil, false
}

// Death describes the latest dead-lettering of a message.
type Death struct {
	Queue, Reason string
	TimeMs        int64 // since the epoch
}

// DeathOf returns a message's newest death; ok is false if it has not died.
func DeathOf(m *Message) (d Death, ok bool) {
	_, ok = lastDeath(m)
	where, _ := death(m, "queue")
	why, _ := death(m, "reason")
	seconds, _ := deathTime(m)
	return Death{Queue: string(where), Reason: string(why), TimeMs: int64(seconds) * 1000}, ok
}

func deathTime(m *Message) (seconds protocol.Timestamp, ok bool) {
	died, _ := lastDeath(m)
	at, _ := died.Lookup("time")
	if n, is := at.Int(); is && n >= 0 { // JSON has no timestamps
		return protocol.Timestamp(n), true
	}
	seconds, ok = at.Decode().(protocol.Timestamp)
	return seconds, ok
}

func death(m *Message, key string) ([]byte, bool) {
	died, _ := lastDeath(m)
	what, _ := died.Lookup(key)
	return what.Bytes()
}

// header returns the value of a message's header.
func header(m *Message, name string) value {
	headers, _ := protocol.Properties(m.Props).Headers()
	v, is := headers.Lookup(name)
	if !is {
		return value{}
	}
	if b, is := v.Bytes(); is {
		return text(b, true)
	}
	if is, isBool := v.Bool(); isBool {
		return truth(is)
	}
	if n, is := v.Int(); is {
		return number(n, true)
	}
	switch n := v.Decode().(type) {
	case protocol.Timestamp:
		return number(uint64(n), true)
	case protocol.Decimal: // client libraries write its value with a sign
		return number(float64(int32(n.Value))/math.Pow10(int(n.Scale)), true)
	case float32:
		return number(asWritten(n), true)
	}
	return number(v.Float())
}

// asWritten returns the number that a float32 was made from: 19.99, not 19.98999977.
func asWritten(n float32) float64 {
	f := float64(n)
	if f != math.Trunc(f) {
		f, _ = strconv.ParseFloat(strconv.FormatFloat(f, 'g', -1, 32), 64) // it reads whatever FormatFloat writes
	}
	return f
}

// takes reports whether all conditions hold of a message.
func (x *Match) takes(m *Message, nowMs int64) bool {
	if x == nil {
		return true
	}
	for i := range x.conditions {
		c := &x.conditions[i]
		var v value
		if c.field.of == nil {
			v = header(m, c.header)
		} else {
			v = c.field.of(m, nowMs)
		}
		if !c.holds(&v) {
			return false
		}
	}
	return true
}

// holds evaluates the condition. An absent value is unequal to everything, and neither less nor greater.
func (c *condition) holds(v *value) bool {
	switch c.by {
	case equal, unequal:
		return c.same(v) == (c.by == equal)
	case contains, lacks:
		return (v.kind == isText && bytes.Contains(v.text, c.text)) == (c.by == contains)
	}
	n := v.number
	if v.kind == isText {
		var err error
		if n, err = parseNumber(string(v.text)); err != nil {
			return false
		}
	}
	order, ordered := n.compare(c.number)
	switch {
	case v.kind == absent || !ordered:
		return false
	case c.by == less:
		return order < 0
	case c.by == atMost:
		return order <= 0
	case c.by == more:
		return order > 0
	}
	return order >= 0
}

// parseNumber reads a decimal number. Go would also take the words "Nan" and "Inf", and hexadecimal notation.
func parseNumber(text string) (amount, error) {
	if strings.TrimLeft(text, "0123456789+-.eE") != "" {
		return amount{}, strconv.ErrSyntax
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return amount{float64(n), n, true}, nil
	}
	f, err := strconv.ParseFloat(text, 64)
	return amount{float: f}, err
}

func (c *condition) same(v *value) bool {
	switch v.kind {
	case isText:
		return bytes.Equal(v.text, c.text)
	case isNumber:
		order, ordered := v.number.compare(c.number)
		return !c.isText && ordered && order == 0
	}
	return false
}
