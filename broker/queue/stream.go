package queue

import (
	"math/bits"
	"slices"

	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// appendToStream appends messages to a stream.
func (s *Set) appendToStream(q *queue, h *message.Head, r runs.Run) {
	r.Size = h.Size + h.Properties
	r.Expires = s.now
	if h.Flags&message.FlagFilter != 0 {
		r.Deliveries = FilterHash(h.Filter)
	}
	s.retainBytes(&r)
	q.ownExtras()
	q.stream.Push(r, q.config.SegmentBytes)
}

// FilterHash is the hash of a filter value. It is never 0, which marks messages without one.
func FilterHash(value []byte) uint32 {
	h := uint32(2166136261)
	for _, b := range value {
		h = (h ^ uint32(b)) * 16777619
	}
	return max(h, 1)
}

// scanMax limits the runs that one pass skips for filtering consumers; the scan continues on the next tick.
const scanMax = 10000

// feed delivers to the readers of a stream as much as they have capacity for. From format.V3 on, half of scanMax is reserved for them in
// equal parts, so that one long scan does not hold up the others. Before, it ended the pass.
func (s *Set) feed(q *queue, readers []*consumer) {
	q.scanning = false
	skips, reserved := scanMax, 0
	if s.format >= format.V3 && len(readers) > 0 {
		reserved = scanMax / 2 / len(readers)
		skips -= reserved * len(readers)
	}
	for _, c := range readers {
		if skips = s.feedReader(q, c, skips+reserved); skips < 0 {
			q.scanning, skips = true, 0
			if s.format < format.V3 {
				return
			}
		}
	}
}

// feedReader delivers to one reader, and returns how many of the allowed skips are left; -1 if its scan was interrupted.
func (s *Set) feedReader(q *queue, c *consumer, skips int) int {
	for skips >= 0 && c.open() {
		c.cursor = max(c.cursor, q.stream.First())
		r, ok := q.stream.At(c.cursor)
		if !ok {
			break
		}
		if c.wants(&r) {
			s.deliverFromStream(q, c, r.Take(c.room(&r)))
		} else {
			c.cursor += uint64(r.Count)
			skips--
		}
	}
	return skips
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

// deliverFromStream delivers messages of a stream to a reader. They stay in the stream.
func (s *Set) deliverFromStream(q *queue, c *consumer, r runs.Run) {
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
		s.hold(c, first, part)
		first += uint64(part.Count)
		if r.Due > 0 {
			r.Due += int64(part.Count)
		}
	}
}

// releaseUnackedBytes releases the live bytes of messages that were unacked.
func (s *Set) releaseUnackedBytes(q *queue, r *runs.Run) {
	if s.unackedRetainsBytes(q) {
		s.releaseBytes(r)
	}
}

// unackedRetainsBytes reports whether the unacked messages of a queue keep their bytes live.
func (s *Set) unackedRetainsBytes(q *queue) bool {
	return q.config.Type != Stream || s.format >= format.V3
}

// keepHeld makes the unacked messages of a stream's readers keep their bytes live. Those that retention has already dropped are removed
// from the unacked messages.
func (s *Set) keepHeld(q *queue) {
	oldest := runs.Run{Index: Everything}
	if q.stream.Segments() > 0 {
		oldest = *q.stream.Oldest()
	}
	for _, c := range slices.Concat(q.consumers, q.detached) {
		gone := uint64(0) // delivery number of the last dropped message
		c.unacked.Change(func(h *runs.Chunk[deliveryTime]) {
			if h.Item.Before(&oldest) {
				gone = h.First + uint64(bits.Len64(h.Open)) - 1
				return
			}
			h.Item.Due = int64(q.stream.OffsetOf(&h.Item.Run)) + 1
			h.Item.Select(h.Open, func(r runs.Run) { s.retainBytes(&r) })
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
		c.cursor = t.Since(s.fromSystemTime(from.Value))
	case OffsetAgo:
		c.cursor = t.Since(s.now - from.Value)
	}
}

// trim applies a stream's retention. From format.V3 on the size limit is for closed segments, as in RabbitMQ.
func (s *Set) trim(q *queue) {
	limit := q.config.MaxLengthBytes
	if s.format >= format.V3 && limit >= 0 && limit < q.stream.Bytes {
		limit += q.stream.OpenBytes()
	}
	q.stream.Trim(limit, q.config.MaxAgeMs, s.now, s.releaseBytes)
}
