package jsonline

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/property"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/protocol"
)

// fromFields builds a message from the readable fields, in which header numbers have lost their types.
func (l *readLine) fromFields() (m message.Message, err error) {
	if len(l.Exchange) > math.MaxUint8 || len(l.RoutingKey) > math.MaxUint8 {
		return m, errors.New("a name is too long")
	}
	m = message.Message{Priority: message.NoPriority, Exchange: []byte(l.Exchange), RoutingKey: []byte(l.RoutingKey)}
	if l.Redelivered {
		m.Flags |= message.FlagRedelivered
	}
	list, err := l.propertyList()
	if err != nil {
		return m, err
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
	if list.Present&protocol.FlagExpiration != 0 {
		ms, err := strconv.ParseInt(list.Expiration, 10, 64)
		if err != nil || ms < 0 {
			return m, fmt.Errorf("expiration: %q is no number of milliseconds", list.Expiration)
		}
		m.Flags |= message.FlagExpiration
		m.Expiration = uint64(ms)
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

func (l *readLine) propertyList() (list protocol.PropertyList, err error) {
	var all map[string]any
	if l.Properties != nil && decodeExact(l.Properties, &all) != nil {
		return list, errors.New("its properties are no object")
	}
	if raw, is := all["raw"].(string); is {
		return list, fmt.Errorf("its properties were damaged: %s", raw)
	}
	for name, value := range all {
		if err := setProperty(&list, name, value); err != nil {
			return list, fmt.Errorf("%s: %w", name, err)
		}
	}
	return list, nil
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
	case *uint8:
		return setNumber(into, value)
	case *uint64:
		return setNumber(into, value)
	}
	return errors.New("there is no such property")
}

func setNumber[N uint8 | uint64](into *N, value any) error {
	number, _ := value.(json.Number)
	n, err := strconv.ParseUint(number.String(), 10, 64)
	if most := uint64(^N(0)); err != nil || n > most {
		return fmt.Errorf("write a number from 0 to %d, without quotes or a point", most)
	}
	*into = N(n)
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
