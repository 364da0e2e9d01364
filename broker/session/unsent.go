package session

import (
	"cmp"

	"github.com/warrenmq/warren/protocol"
)

// sequence reads a message's producer sequence number.
func sequence(value protocol.RawValue) (n uint64, ok bool) {
	number, ok := value.Int()
	return uint64(max(number, 0)), ok && number > 0
}

// sequenceOf returns the sequence number of a message, if the connection's producer has numbered it.
func (r *reader) sequenceOf(properties protocol.Properties) (n uint64, ok bool) {
	if r.producer == 0 {
		return 0, false
	}
	headers, _ := properties.Headers()
	value, _ := headers.Lookup("x-producer-seq")
	return sequence(value)
}

// unsent records that a message was rejected, if it has a producer sequence number.
func (r *reader) unsent(properties protocol.Properties) {
	if n, ok := r.sequenceOf(properties); ok {
		r.door.Unsent(n)
	}
}

// sequences are the lowest and the highest producer sequence number of some messages; 0 if none has one.
type sequences struct{ first, last uint64 }

// noteSequence records the number of the message that a transactional channel is publishing.
func (r *reader) noteSequence(c *channel) {
	if n, ok := r.sequenceOf(c.content.properties); ok {
		s := &c.tx.sequences
		s.first, s.last = min(cmp.Or(s.first, n), n), max(s.last, n)
		r.noteDelayed(c.number, n)
	}
}

// unsentAll records that messages may not have arrived.
func (r *reader) unsentAll(s sequences) {
	if s.last > 0 {
		r.door.UnsentSpan(s.first, s.last)
	}
}

// sequenceIn is sequenceOf for a frame, if that is a valid content header.
func (r *reader) sequenceIn(f protocol.Frame) (n uint64, ok bool) {
	if r.producer == 0 || f.Type != protocol.FrameHeader {
		return 0, false
	}
	h, _ := protocol.ParseContentHeader(f.Payload)
	properties, err := protocol.ParseProperties(h.Properties)
	if err != nil {
		return 0, false
	}
	return r.sequenceOf(properties)
}

// noteIgnored records the number in a frame that is dropped for a channel error. Other channels go on before the client hears of it.
func (r *reader) noteIgnored(f protocol.Frame) {
	if n, ok := r.sequenceIn(f); ok {
		r.door.Unsent(n)
	}
}

// noteDelayed records a number that waits on its channel.
func (r *reader) noteDelayed(channel uint16, n uint64) {
	if r.delayed == nil {
		r.delayed = map[uint16]uint64{}
	}
	r.delayed[channel] = max(r.delayed[channel], n)
}

// noteOvertaken records the numbers on other channels that a message of c may overtake. Their queues would drop them as duplicates.
// It includes all lower numbers to keep them in one span: each change writes all spans to the log.
func (r *reader) noteOvertaken(c *channel) {
	for number, last := range r.delayed {
		if number != c.number {
			r.door.UnsentSpan(1, last)
			delete(r.delayed, number)
		}
	}
}
