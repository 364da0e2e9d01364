package session

import (
	"slices"
	"sync/atomic"
	"time"
	"weak"

	"github.com/warrenmq/warren/protocol"
)

// Bodies of several frames take their memory from a budget that all connections share (limits.Budgets), as a whole when their second
// part comes, and give it back when a log has them. Who finds none left is not read from until there is some.

const (
	// bodySmall is up to which size a body need not wait for those that are larger.
	bodySmall = 256 << 10
	// bodyStall is how long a body may get no further while others wait for the memory it has.
	bodyStall = 10 * time.Second
)

// bodies is what a connection has of the budget. owner: reader
type bodies struct {
	claimed int64
	whole   int64         // of bodies that have been published in this burst
	logging int64         // bytes that the log has been given, of the budget for that
	growing []*channel    // whose contents have claimed something
	idle    time.Duration // in which the socket was read, since one of them last grew
}

// gather adds a frame to the body of a content. It gives false if there is no memory for it.
func (r *reader) gather(c *channel, part []byte) bool {
	ct := &c.content
	if ct.claimed == 0 && !r.claim(c) {
		return false
	}
	r.bodies.idle = 0
	ct.add(part)
	return true
}

// claim takes the memory for a body.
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

// waitForMemory holds the connection back until there is memory for a body. One that holds some for another body cannot wait, since
// others may wait for that: if nothing can be done for it, the channel is refused.
func (r *reader) waitForMemory(c *channel, size int64) bool {
	if r.handIn() != nil {
		return false
	}
	budget := &r.env.Budgets.Bodies
	if r.bodies.claimed > 0 {
		if budget.Overdraw(size) {
			return true
		}
		r.fail(c, &protocol.Error{Code: protocol.CodeContentTooLarge, Text: "there is no memory for this message at the moment"}, protocol.BasicPublishID)
		return false
	}
	r.armed = false // what is not read meanwhile is not the client's silence
	return budget.Wait(size, r.Session.torn)
}

// waitForLog waits until large bodies may go to the log. Small messages go there between them, and need not wait for many.
func (r *reader) waitForLog() {
	whole := r.bodies.whole
	r.bodies.whole = 0
	if whole > bodySmall && r.env.Budgets.Logging.Wait(whole, r.Session.torn) {
		r.bodies.logging += whole
	}
}

// returnMemory gives back what is taken for bodies that are on their way no more.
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

// returnAllMemory does so at the end.
func (r *reader) returnAllMemory() {
	r.bodies.growing = nil
	r.returnMemory()
	for _, c := range r.channels {
		r.forgetTransaction(c)
	}
	r.in.drop()
}

// stalls reports whether others wait for memory that a body has which comes no further. While the broker does not read, that is not the client's doing.
func (r *reader) stalls() bool {
	return r.bodies.claimed > 0 && r.bodies.idle >= bodyStall && r.env.Budgets.Bodies.Wanted()
}

// spareBody is the memory of the body that was published last, until the collector takes it. It serves a body of just that size, because
// the budget counts sizes.
var spareBody atomic.Pointer[weak.Pointer[[]byte]]

// bodyMemory returns an empty slice for a body of size bytes: with room for all of them if that is spare, else for the first.
func bodyMemory(first, size int) []byte {
	if spare := spareBody.Swap(nil); spare != nil {
		if memory := spare.Value(); memory != nil && cap(*memory) == size {
			return (*memory)[:0]
		}
	}
	return make([]byte, 0, min(first, size))
}

// recycleBody takes the memory of a body that nobody uses any more.
func recycleBody(body []byte) { spareBody.Store(new(weak.Make(&body))) }
