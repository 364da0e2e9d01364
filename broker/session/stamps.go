package session

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// Stamps say what is added to every published message, like RabbitMQ's incoming message interceptors. The zero value adds nothing.
type Stamps struct {
	// Time is for the header timestamp_in_ms and the property timestamp.
	Time Stamping
	// Node is for the header x-routed-by, whose value is NodeName.
	Node     Stamping
	NodeName string
}

// Stamping says whether a value is added to a message.
type Stamping uint8

// The ways of stamping.
const (
	StampNever    Stamping = iota
	StampIfAbsent          // the publisher's own value stays
	StampAlways
)

func (s *Stamps) any() bool { return s.Time != StampNever || s.Node != StampNever }

// apply returns a copy of the properties that has the stamps; or the properties themselves, if no client could receive the copy.
func (s *Stamps) apply(own protocol.Properties, now time.Time, frameMax uint32) protocol.Properties {
	headers, _ := own.Headers()
	headers = s.Time.header(headers, "timestamp_in_ms", now.UnixMilli())
	headers = s.Node.header(headers, "x-routed-by", s.NodeName)
	p := protocol.Properties(protocol.AppendWithHeaders(nil, own, headers))
	if _, present := p.Timestamp(); s.Time.sets(present) {
		p = protocol.AppendWithTimestamp(nil, p, uint64(now.Unix()))
	}
	if int64(len(p))+protocol.HeaderOverhead > int64(frameMax) {
		return own
	}
	return p
}

func (s Stamping) sets(present bool) bool { return s == StampAlways || s == StampIfAbsent && !present }

// header returns the headers with a stamp. The given ones are borrowed, and not changed.
func (s Stamping) header(headers protocol.RawTable, name string, value any) protocol.RawTable {
	_, present := headers.Lookup(name)
	if !s.sets(present) {
		return headers
	}
	if present {
		headers = without(headers, name)
	}
	return protocol.AppendField(slices.Clip(headers), name, value)
}
