package jsonline

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/property"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/protocol"
)

// errLine is returned, wrapped, for a line that is not in Writer's format.
var errLine = errors.New("this is not a message as Warren exports it")

// originFlags mark a message's identity at its origin: its letter number in a queue's outbox, and its producer's sequence number. Imported
// there with them, it would be taken for a duplicate of itself.
const originFlags = message.FlagLetter | message.FlagProducer

// Parse reads a message that a Writer wrote.
func Parse(text []byte) (m Message, err error) {
	var l line
	text = bytes.TrimPrefix(text, []byte("\ufeff")) // on any line, since files may be concatenated
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&l); err != nil {
		return m, fmt.Errorf("%w: %w", errLine, err)
	}
	if len(bytes.TrimSpace(text[d.InputOffset():])) > 0 {
		return m, fmt.Errorf("%w: the line goes on behind the message", errLine)
	}
	if l.Queue == "" || l.VHost == "" {
		return m, fmt.Errorf("%w: it does not say which queue of which vhost", errLine)
	}
	if l.Body == nil && l.Payload != nil && l.Payload != "" { // the message would be stored with an empty body
		return m, fmt.Errorf(`%w: it has a "payload": write that as "body", in Base64`, errLine)
	}
	if len(l.Record) == 0 {
		m.Message, err = l.fromFields()
	} else if err = message.Parse(l.Record, &m.Message); err == nil {
		err = l.checkAgainstRecord(&m.Message)
	}
	if err != nil {
		return m, fmt.Errorf("%w: %w", errLine, err)
	}
	m.VHost, m.Queue, m.Held, m.Uncertain, m.Body = l.VHost, l.Queue, l.Held, l.Uncertain, l.Body
	m.Flags &^= originFlags
	if m.Uncertain { // a consumer may have settled it
		m.Flags |= message.FlagRedelivered
	}
	return m, nil
}

// checkAgainstRecord rejects a line whose readable fields were edited, since the record would override the edit. Numbers may be formatted differently.
func (l *line) checkAgainstRecord(m *message.Message) error {
	if _, err := protocol.ParseProperties(m.Props); err != nil {
		return err
	}
	var is, was any
	for _, of := range []struct {
		into                 *any
		exchange, routingKey string
		properties           map[string]any
	}{{&is, l.Exchange, l.RoutingKey, l.Properties}, {&was, string(m.Exchange), string(m.RoutingKey), properties(m.Props)}} {
		text, err := json.Marshal([]any{of.exchange, of.routingKey, of.properties})
		if err == nil {
			err = json.Unmarshal(text, of.into)
		}
		if err != nil {
			return err
		}
	}
	if !reflect.DeepEqual(is, was) {
		return errors.New(`its exchange, routing_key or properties are not those of its record: remove "record", and they count; types of headers are guessed then`)
	}
	return nil
}

// fromFields builds a message from the readable fields, in which header numbers have lost their types.
func (l *line) fromFields() (m message.Message, err error) {
	if len(l.Exchange) > math.MaxUint8 || len(l.RoutingKey) > math.MaxUint8 {
		return m, errors.New("a name is too long")
	}
	m = message.Message{Head: message.Head{Priority: message.NoPriority}, Exchange: []byte(l.Exchange), RoutingKey: []byte(l.RoutingKey)}
	if l.Redelivered {
		m.Flags |= message.FlagRedelivered
	}
	if raw, is := l.Properties["raw"].(string); is {
		return m, fmt.Errorf("its properties were damaged: %s", raw)
	}
	var list protocol.PropertyList
	for name, value := range l.Properties {
		if err := setProperty(&list, name, value); err != nil {
			return m, fmt.Errorf("%s: %w", name, err)
		}
	}
	if list.DeliveryMode == 2 {
		m.Flags |= message.FlagPersistent
	}
	if list.Present&protocol.FlagPriority != 0 {
		m.Priority = list.Priority
	}
	if list.Priority == message.NoPriority {
		m.Flags |= message.FlagHighest
	}
	if ms, err := strconv.ParseUint(list.Expiration, 10, 64); err == nil {
		m.Flags |= message.FlagExpiration
		m.Expiration = ms
	}
	m.Props = list.Append(nil)
	if _, err = protocol.ParseProperties(m.Props); err != nil { // validate them as if a client had sent them
		return m, err
	}
	for header, value := range list.Headers.Each {
		routing.Note(&m, header, value)
	}
	if l.Held {
		m.Hold(routing.HeldFor(list.Headers, true))
	}
	return m, nil
}

func setProperty(l *protocol.PropertyList, name string, value any) error {
	var into any
	if i := slices.IndexFunc(property.All, func(p property.Property) bool { return p.Name == name }); i >= 0 {
		into = property.All[i].In(l)
		l.Present |= property.All[i].Flag
	}
	switch into := into.(type) {
	case *string:
		s, ok := plain(value).(string)
		if b, is := plain(value).([]byte); is {
			s, ok = string(b), true
		}
		if !ok || len(s) > math.MaxUint8 {
			return errors.New("it is no short text")
		}
		*into = s
		return nil
	case *protocol.RawTable:
		t, ok := plain(value).(protocol.Table)
		if !ok || hasLongName(value) {
			return errors.New("they are no table, or have a name of more than 255 octets")
		}
		*into = t.Raw()
		return nil
	}
	number, _ := value.(json.Number)
	n, err := strconv.ParseUint(number.String(), 10, 64)
	if err != nil {
		return err
	}
	if small, is := into.(*uint8); is && n <= math.MaxUint8 {
		*small = uint8(n)
	} else if large, is := into.(*uint64); is {
		*large = n
	} else {
		return errors.New("there is no such property, or it is too large")
	}
	return nil
}

// hasLongName reports whether a JSON value contains a key too long for a field table.
func hasLongName(v any) bool {
	list, _ := v.([]any)
	object, _ := v.(map[string]any)
	for name, value := range object {
		if len(name) > math.MaxUint8 || hasLongName(value) {
			return true
		}
	}
	return slices.ContainsFunc(list, hasLongName)
}

// plain is the inverse of value, as far as the types are known.
func plain(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := v.Int64(); err == nil {
			if n == int64(int32(n)) {
				return int32(n)
			}
			return n
		}
		f, _ := v.Float64()
		return f
	case []any:
		list := make(protocol.Array, len(v))
		for i := range v {
			list[i] = plain(v[i])
		}
		return list
	case map[string]any:
		if text, is := v["base64"].(string); is && len(v) == 1 {
			if b, err := base64.StdEncoding.DecodeString(text); err == nil {
				return b
			}
		}
		t := protocol.Table{}
		for key, value := range v {
			t = append(t, protocol.Field{Key: key, Value: plain(value)})
		}
		return t
	}
	return v
}
