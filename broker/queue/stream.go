package queue

import (
	"math/bits"
	"slices"

	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// record takes messages into a stream.
func (s *Set) record(q *queue, h *message.Head, r runs.Run) {
	r.Size = h.Size + h.Properties
	r.Expires = s.now
	if h.Flags&message.FlagFilter != 0 {
		r.Deliveries = FilterHash(h.Filter)
	}
	s.retainBytes(&r)
	q.ownExtras()
	q.stream.Push(r, q.config.SegmentBytes)
}

// FilterHash is the hash of a filter value, never 0: that is for messages without one.
func FilterHash(value []byte) uint32 {
	h := uint32(2166136261)
	for _, b := range value {
		h = (h ^ uint32(b)) * 16777619
	}
	return max(h, 1)
}

// scanMax bounds the runs that are passed over for consumers who filter, in one go; the rest follows with the next tick.
const scanMax = 10000

// feed sends readers of a stream what they have room for.
func (s *Set) feed(q *queue, readers []*consumer) {
	scanned := 0
	for _, c := range readers {
		for c.open() {
			c.cursor = max(c.cursor, q.stream.First())
			r, ok := q.stream.At(c.cursor)
			if !ok {
				break
			}
			if !c.wants(&r) {
				c.cursor += uint64(r.Count)
				if scanned++; scanned > scanMax {
					q.scanning = true
					return
				}
				continue
			}
			s.read(q, c, r.Take(c.room(&r)))
		}
	}
	q.scanning = false
}

// wants reports whether a reader takes messages with that filter value.
func (c *consumer) wants(r *runs.Run) bool {
	if len(c.filters) == 0 {
		return true
	}
	if r.Deliveries == 0 {
		return c.unfiltered
	}
	return slices.Contains(c.filters, r.Deliveries)
}

// read sends messages of a stream to a reader. They stay where they are.
func (s *Set) read(q *queue, c *consumer, r runs.Run) {
	first := c.next
	c.next += uint64(r.Count)
	c.window -= int64(r.Count) * (int64(r.Stride) + DeliveryOverhead)
	s.emit(Effect{
		Kind: Deliver, To: c.session.key, Queue: q.id, Consumer: c.id, Channel: c.channel, NoAck: c.noAck, Stream: true,
		Number: first, Count: r.Count, Index: r.Index, Offset: r.Offset, Stride: r.Stride, Ready: c.cursor,
	})
	c.cursor += uint64(r.Count)
	q.stats.Delivered += uint64(r.Count)
	s.countDelivered(c, &r, 1)
	q.unacked += int64(r.Count)
	q.held += r.Bytes()
	if s.format >= format.V3 {
		s.retainBytes(&r)
		r.Due = int64(c.cursor-uint64(r.Count)) + 1
	}
	for r.Count > 0 {
		part := r.Take(min(r.Count, ledger.Width))
		c.hold(first, part, s.now)
		first += uint64(part.Count)
		if r.Due > 0 {
			r.Due += int64(part.Count)
		}
	}
}

// letGo lets bytes go that a consumer had in its hands.
func (s *Set) letGo(q *queue, r *runs.Run) {
	if s.handsKeep(q) {
		s.releaseBytes(r)
	}
}

// handsKeep reports whether what the consumers of a queue have in their hands keeps its bytes alive.
func (s *Set) handsKeep(q *queue) bool { return q.config.Type != Stream || s.format >= format.V3 }

// keepHeld lets what the readers of a stream have in their hands keep its bytes alive. What retention has dropped by now is not theirs any
// more.
func (s *Set) keepHeld(q *queue) {
	oldest := runs.Run{Index: Everything}
	if q.stream.Segments() > 0 {
		oldest = *q.stream.Oldest()
	}
	for _, c := range slices.Concat(q.consumers, q.detached) {
		gone := uint64(0) // number of the last that was dropped
		c.unacked.Each(func(h *ledger.Chunk[handed]) {
			if h.Item.Before(&oldest) {
				gone = h.First + uint64(bits.Len64(h.Open)) - 1
				return
			}
			h.Item.Due = int64(q.stream.OffsetOf(&h.Item.Run)) + 1
			openRuns(h.Item.Run, h.Open, func(r runs.Run) { s.retainBytes(&r) })
		})
		s.release(c, 0, gone, func(runs.Run) {})
		s.forget(c)
	}
}

// seek sets a new reader's cursor to where it wants to begin.
func (s *Set) seek(q *queue, c *consumer, from StreamOffset) {
	t := &q.stream
	switch from.Kind {
	case OffsetFirst:
		c.cursor = t.First()
	case OffsetLast:
		c.cursor = t.LastEntry()
	case OffsetNext:
		c.cursor = t.Next
	case OffsetAbsolute:
		c.cursor = max(uint64(max(from.Value, 0)), t.First())
	case OffsetTime:
		c.cursor = t.Since(from.Value)
	case OffsetAgo:
		c.cursor = t.Since(s.now - from.Value)
	}
}
