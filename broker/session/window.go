package session

import (
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// A consumer's window is how many bytes of deliveries may be in flight to its socket. Bytes that have been sent are granted again by a
// queue.Credit, which like any command takes effect only when it is on disk on a quorum. So a window must hold what the client consumes in
// that time.
//
// The consumers of a connection start with a share of windowsFirst. A window then adapts to the message size: it holds twice as many
// messages as the prefetch allows, up to windowMost or the consumer's share of windowsGrown. Small messages leave it unchanged.
//
// Without a prefetch it also adapts to the client's speed, since a Credit can queue behind megabytes from publishers. It then grows only by
// a fraction of the bytes sent, because at first even a slow client accepts whatever fits in its socket buffer.
//
// A burst that a window holds back counts toward the queue's length limit, or expires with a TTL of zero, although the client has room for
// it. So a consumer with a prefetch always has the largest window, and any consumer of such a queue starts with it. That does not hold for
// consumers whose deliveries may wait in the writer's memory.
const (
	windowLeast  = 16 << 10
	windowFirst  = 1 << 20
	windowMost   = 16 << 20
	windowsFirst = 4 << 20
	windowsGrown = 64 << 20
	// windowMessages is how many messages the window holds for a consumer without a prefetch.
	windowMessages = 1000
	// windowTime is how much of such a consumer's throughput the window holds.
	windowTime = 100 * time.Millisecond
	// windowGrowth is the divisor of the bytes sent by which the window grows for throughput.
	windowGrowth = 4
)

// firstWindow returns the window that a consumer of q starts with.
func (w *writer) firstWindow(c *consumer, q *topology.Queue) uint32 {
	least, most := w.windowBounds(c)
	if q.Config.NeedsRoom() && !w.mayHoldBack(c) {
		return uint32(most)
	}
	return uint32(least)
}

// mayHoldBack reports whether a consumer's deliveries may wait in the writer, for a rate limit or its channel's prefetch.
func (w *writer) mayHoldBack(c *consumer) bool { return c.onChannel.limit > 0 || w.paces(c) }

// windowBounds returns the smallest and the largest window of a consumer.
func (w *writer) windowBounds(c *consumer) (least, most int64) {
	consumers := int64(max(len(w.consumers), 1))
	least = max(windowLeast, min(windowFirst, windowsFirst/consumers))
	most = max(least, min(windowMost, windowsGrown/consumers))
	if c.prefetch > 0 && !c.noAck && !w.mayHoldBack(c) {
		return most, most
	}
	return least, most
}

// drain records that bytes of a consumer's window were sent to the socket.
func (w *writer) drain(c *consumer, bytes int64) {
	c.drained += bytes
	if !c.creditDue && c.drained >= int64(c.window)/2 {
		c.creditDue = true
		w.creditDue = append(w.creditDue, c)
	}
}

// grantCredit proposes credit for the bytes that the due consumers have drained.
func (w *writer) grantCredit() {
	for _, c := range w.creditDue {
		c.creditDue = false
		if !c.gone && !c.getter && !(c.noAck && w.stopping.Load()) {
			w.resizeWindow(c, time.Now())
			w.propose(c.group, &queue.Credit{Consumer: c.id, Bytes: uint32(c.drained)})
		}
		c.drained, c.messages = 0, 0
	}
	clear(w.creditDue)
	w.creditDue = w.creditDue[:0]
}

// resizeWindow adapts the window to the messages sent, by granting more or less credit than they used.
func (w *writer) resizeWindow(c *consumer, now time.Time) {
	if c.messages == 0 {
		return
	}
	least, most := w.windowBounds(c)
	change := min(max(c.wanted(now.Sub(c.granted)), least), most) - int64(c.window)
	c.granted = now
	if change < 0 && -change < int64(c.window)/2 {
		return // sizes vary: only a window that is far too large shrinks
	}
	change = max(change, -c.drained)
	c.window = uint32(int64(c.window) + change)
	c.drained += change
}

// wanted returns the window that a consumer needs, based on what it drained during took. Half of a window drains before any credit is
// granted, so a window that held only the prefetch would be the tighter limit.
func (c *consumer) wanted(took time.Duration) int64 {
	size := c.drained / c.messages
	if limit := prefetch(uint16(c.prefetch), c.onChannel.limit); limit > 0 && !c.noAck {
		return 2 * int64(limit) * size
	}
	bySpeed := c.drained * int64(windowTime) / int64(max(took, time.Microsecond))
	return max(windowMessages*size, min(bySpeed, int64(c.window)+c.drained/windowGrowth))
}
