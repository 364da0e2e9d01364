package session

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"
	"weak"

	"github.com/warrenmq/warren/protocol"
)

// A body of several frames claims its full size from a memory budget that all connections share (limits.Budgets) when its first part is
// copied, and releases it once a log has the message. If the budget is exhausted, the connection is not read until memory is free.

const (
	// bodySmall is the size up to which a body may skip the wait behind larger ones.
	bodySmall = 256 << 10
	// bodyStall is how long a body may make no progress while other connections wait for its memory.
	bodyStall = 10 * time.Second
)

// bodies is a connection's share of the budget. owner: reader
type bodies struct {
	claimed int64
	whole   int64         // bytes of bodies completed in this burst
	logging int64         // bytes submitted to the log, claimed from the Logging budget
	growing []*channel    // channels whose content holds a claim
	idle    time.Duration // time spent reading the socket since one of these bodies last grew
}

// gather appends a frame's payload to a body. It returns false if there is no memory for it.
func (r *reader) gather(c *channel, part []byte) bool {
	ct := &c.content
	if ct.claimed == 0 && !r.claim(c) {
		return false
	}
	r.bodies.idle = 0
	ct.add(part)
	return true
}

// claim reserves the memory for a body.
func (r *reader) claim(c *channel) bool {
	size, budget := int64(c.content.size), &r.env.Budgets.Bodies
	if (size > bodySmall || !budget.Overdraw(size)) && !budget.Try(size) && !r.waitForMemory(c, size) {
		return false
	}
	c.content.claimed = size
	r.bodies.claimed += size
	if !slices.Contains(r.bodies.growing, c) {
		r.bodies.growing = append(r.bodies.growing, c)
	}
	return true
}

// waitForMemory blocks the connection until there is memory for a body. A connection that holds memory for another body must not wait,
// since others may be waiting for that memory. It overdraws the budget instead, and if that fails the channel is closed.
func (r *reader) waitForMemory(c *channel, size int64) bool {
	if r.submitBurst() != nil {
		return false
	}
	budget := &r.env.Budgets.Bodies
	if r.bodies.claimed > 0 {
		if budget.Overdraw(size) {
			return true
		}
		r.unsent(c.content.properties)
		r.fail(c, &protocol.Error{Code: protocol.CodeContentTooLarge, Text: "there is no memory for this message at the moment"}, protocol.BasicPublishID)
		return false
	}
	r.armed = false // the pause must not count as client silence
	return budget.Wait(size, r.Session.torn)
}

// waitForLog waits until the Logging budget admits this burst's large bodies. That keeps small messages from queueing behind many large ones.
func (r *reader) waitForLog() {
	whole := r.bodies.whole
	r.bodies.whole = 0
	if whole > bodySmall && r.env.Budgets.Logging.Wait(whole, r.Session.torn) {
		r.bodies.logging += whole
	}
}

// returnMemory releases the claims of bodies that are no longer in flight.
func (r *reader) returnMemory() {
	b, held := &r.bodies, int64(0)
	b.growing = slices.DeleteFunc(b.growing, func(c *channel) bool {
		held += c.content.claimed
		return c.content.claimed == 0
	})
	if b.claimed > held {
		r.env.Budgets.Bodies.Return(b.claimed - held)
		b.claimed = held
	}
	if b.logging > 0 {
		r.env.Budgets.Logging.Return(b.logging)
		b.logging = 0
	}
}

// returnAllMemory releases all of the reader's memory when the connection ends.
func (r *reader) returnAllMemory() {
	r.bodies.growing = nil
	r.returnMemory()
	for _, c := range r.channels {
		r.forgetTransaction(c)
	}
	r.in.drop()
}

// countIdle adds the time of a read to the bodies' idle time, unless it brought more of one: on a slow link, a frame takes longer than bodyStall.
func (r *reader) countIdle(began time.Time, arrived bool) {
	r.bodies.idle += time.Since(began)
	if next := r.in.bytes(); arrived && len(next) >= 3 && next[0] == byte(protocol.FrameBody) {
		if c := r.channels[binary.BigEndian.Uint16(next[1:])]; c != nil && c.content.claimed > 0 {
			r.bodies.idle = 0
		}
	}
}

// stalls reports whether a body makes no progress while other connections wait for memory. Time in which the broker does not read is not
// held against the client.
func (r *reader) stalls() bool {
	return r.bodies.claimed > 0 && r.bodies.idle >= bodyStall && r.env.Budgets.Bodies.Wanted()
}

// spareBody is the buffer of the last published body, until the garbage collector frees it. It is reused only for a body of exactly that
// size, because the budget accounts by size.
var spareBody atomic.Pointer[weak.Pointer[[]byte]]

// bodyMemory returns an empty slice for a body of size bytes: the spare buffer if it matches, otherwise a new one with capacity for the first bytes.
func bodyMemory(first, size int) []byte {
	if spare := spareBody.Swap(nil); spare != nil {
		if memory := spare.Value(); memory != nil && cap(*memory) == size {
			return (*memory)[:0]
		}
	}
	return make([]byte, 0, min(first, size))
}

// recycleBody offers the buffer of a finished body for reuse.
func recycleBody(body []byte) { spareBody.Store(new(weak.Make(&body))) }
