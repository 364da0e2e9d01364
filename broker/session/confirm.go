package session

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// confirms tracks a channel's messages that await a publisher confirm. Numbers begin at 1.
type confirms struct {
	lowest  uint64              // everything below is settled, or belongs to an earlier channel
	settled []uint64            // bitmap of settled numbers, from the word that holds lowest
	base    uint64              // number of the first bit of settled, a multiple of 64
	need    map[uint64][]uint64 // groups that have yet to answer, for messages routed to several
	fresh   []span              // settled since the last flush
	nacks   []span
	touched bool
}

// span is the range of numbers first..last.
type span struct{ first, last uint64 }

// expect records the groups that must answer for a message routed to several. It is called before the first answer arrives.
func (w *writer) expect(channel uint16, number uint64, groups []uint64) {
	o := w.channel(channel)
	if o == nil {
		return
	}
	if o.confirms.need == nil {
		o.confirms.need = map[uint64][]uint64{}
	}
	if o.confirms.need[number] = groups; len(o.confirms.need) > listsKept {
		w.grown = true
	}
}

// confirmed records that group by has stored messages in all its target queues. by is 0 for unroutable messages. A settled message is not
// confirmed again, and a group that answers twice, as after a leader change, does not count for another group.
func (w *writer) confirmed(channel uint16, by, first uint64, count uint32) {
	o := w.channel(channel)
	if o == nil || o.left {
		return
	}
	if o.tx != nil {
		o.tx.groupAnswered(by, first, count, false)
		return
	}
	c := &o.confirms
	last, ok := c.plausible(first, count)
	if !ok {
		return
	}
	if len(c.need) > 0 || c.anySettled(first, last) {
		for number := first; number <= last; number++ {
			if c.answer(by, number) {
				c.settle(number, number)
				c.fresh = append(c.fresh, span{number, number})
			}
		}
	} else {
		c.settle(first, last)
		c.fresh = append(c.fresh, span{first, last})
	}
	w.touch(o)
}

// unsettledMost is more than the number of messages that can be in flight at a time.
const unsettledMost = 1 << 26

// plausible returns the last number of a range, and reports whether the channel can have published that range. The lowest
// unsettled number is no measure: it may wait for a queue that is away while others go on.
func (c *confirms) plausible(first uint64, count uint32) (last uint64, ok bool) {
	last = first + uint64(count) - 1
	return last, count > 0 && count < unsettledMost && last < max(c.lowest, c.base+64*uint64(len(c.settled)))+unsettledMost
}

// answer records a group's answer, and reports whether it settles the message.
func (c *confirms) answer(by, number uint64) bool {
	left, several := c.need[number]
	if !several {
		return !c.isSettled(number)
	}
	if i := slices.Index(left, by); i >= 0 {
		left = slices.Delete(left, i, i+1)
	}
	if len(left) > 0 {
		c.need[number] = left
		return false
	}
	delete(c.need, number)
	return !c.isSettled(number)
}

// refusedPublish records that a queue rejected messages. One rejection is enough for a nack.
func (w *writer) refusedPublish(channel uint16, by, first uint64, count uint32) {
	o := w.channel(channel)
	if o == nil || o.left {
		return
	}
	if o.tx != nil {
		o.tx.groupAnswered(by, first, count, true)
		return
	}
	c := &o.confirms
	last, ok := c.plausible(first, count)
	if !ok {
		return
	}
	for number := first; number <= last; number++ {
		if c.isSettled(number) {
			c.answer(by, number)
			continue
		}
		c.settle(number, number)
		if n := len(c.nacks); n > 0 && c.nacks[n-1].last+1 == number {
			c.nacks[n-1].last = number
		} else {
			c.nacks = append(c.nacks, span{number, number})
		}
		c.answer(by, number) // the other groups will still answer
	}
	w.touch(o)
}

func (w *writer) touch(o *writerChannel) {
	if !o.confirms.touched {
		o.confirms.touched = true
		w.touched = append(w.touched, o)
	}
}

func (c *confirms) isSettled(number uint64) bool {
	if number < c.lowest {
		return true
	}
	i := (number - c.base) / 64
	return i < uint64(len(c.settled)) && c.settled[i]&(1<<(number%64)) != 0
}

// anySettled reports whether any number in first..last is settled.
func (c *confirms) anySettled(first, last uint64) bool {
	if first < c.lowest {
		return true
	}
	for number := first; number <= last; number = (number/64 + 1) * 64 {
		i := (number - c.base) / 64
		if i >= uint64(len(c.settled)) {
			return false
		}
		bits := ^uint64(0) << (number % 64)
		if last/64 == number/64 {
			bits &= ^uint64(0) >> (63 - last%64)
		}
		if c.settled[i]&bits != 0 {
			return true
		}
	}
	return false
}

// settle sets the bits of first..last.
func (c *confirms) settle(first, last uint64) {
	if len(c.settled) == 0 {
		c.base = c.lowest / 64 * 64
	}
	for uint64(len(c.settled)) <= (last-c.base)/64 {
		c.settled = append(c.settled, 0)
	}
	for number := first; number <= last; {
		i, bit := (number-c.base)/64, number%64
		n := min(64-bit, last-number+1)
		c.settled[i] |= (^uint64(0) >> (64 - n)) << bit
		number += n
	}
}

// advance moves lowest past all contiguous settled numbers.
func (c *confirms) advance() {
	i := 0
	for i < len(c.settled) {
		bit := uint64(0)
		if i == 0 {
			bit = c.lowest - c.base
		}
		ones := uint64(bits.TrailingZeros64(^(c.settled[i] >> bit)))
		if bit+ones < 64 {
			c.lowest = c.base + bit + ones
			break
		}
		c.base += 64
		c.lowest = c.base
		i++
	}
	c.settled = append(c.settled[:0], c.settled[i:]...)
}

// flushConfirms sends the confirms settled since the last flush. A range that starts at the lowest unconfirmed message goes in one multiple
// ack, the others one by one. Acks precede nacks, and a flush with nacks sends no multiple ack.
func (w *writer) flushConfirms(o *writerChannel) {
	c := &o.confirms
	c.touched = false
	if o.closed {
		return
	}
	for _, s := range joinSpans(c.fresh) {
		w.count(o, stats.Confirm, int(s.last-s.first+1))
		if took, ok := w.stopwatch.stop(o.number, s.first, s.last); ok && !w.local {
			w.env.Registry.Board.Confirms.Note(took)
		}
		if s.first == c.lowest && len(c.nacks) == 0 {
			w.out = protocol.AppendMethodFrame(w.out, o.number, &protocol.BasicAck{DeliveryTag: s.last - o.base, Multiple: s.last > s.first})
			c.advance()
			continue
		}
		for number := s.first; number <= s.last; number++ {
			w.out = protocol.AppendMethodFrame(w.out, o.number, &protocol.BasicAck{DeliveryTag: number - o.base})
		}
	}
	for _, s := range c.nacks {
		w.stopwatch.stop(o.number, s.first, s.last) // a nack is not timed
		o.nacked += s.last - s.first + 1
		w.mark(o)
		for number := s.first; number <= s.last; number++ {
			w.out = protocol.AppendMethodFrame(w.out, o.number, &protocol.BasicNack{DeliveryTag: number - o.base, Requeue: true})
		}
	}
	c.advance()
	c.fresh, c.nacks = c.fresh[:0], c.nacks[:0]
}

// joinSpans sorts spans and merges adjacent ones, in place.
func joinSpans(spans []span) []span {
	if len(spans) < 2 {
		return spans
	}
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.first, b.first) })
	joined := spans[:1]
	for _, s := range spans[1:] {
		if last := &joined[len(joined)-1]; last.last+1 == s.first {
			last.last = s.last
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}
