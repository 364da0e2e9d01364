package session

import (
	"time"

	"github.com/warrenmq/warren/broker/queue"
)

// A consumer's window is how many bytes of deliveries may be on their way to its socket. What has left is granted anew by a
// queue.Credit, which takes as long as any other command: until it is on the disk of most members. So a window must hold what
// a client takes in that time.
//
// The consumers of a connection begin with a share of windowsFirst. A window then follows the size of its messages: it holds twice as
// many as the prefetch allows, up to windowMost or the consumer's share of windowsGrown. Small messages leave it as it is.
//
// Without a prefetch it also follows the client's speed: a command can wait behind megabytes that others publish. It grows for that only by a part
// of what has left, since at first even a slow client takes what fits into its socket.
const (
	windowLeast  = 16 << 10
	windowFirst  = 1 << 20
	windowMost   = 16 << 20
	windowsFirst = 4 << 20
	windowsGrown = 64 << 20
	// windowMessages is how many messages the window holds of a consumer without a prefetch.
	windowMessages = 1000
	// windowTime is for how long it holds what such a consumer takes.
	windowTime = 100 * time.Millisecond
	// windowGrowth is the part of what has left by which it grows for that.
	windowGrowth = 4
)

// firstWindow is what a consumer begins with, as one of so many on its connection.
func firstWindow(consumers int) uint32 {
	return uint32(max(windowLeast, min(windowFirst, windowsFirst/consumers)))
}

// drain notes that a consumer's bytes went to the socket.
func (w *writer) drain(c *consumer, bytes int64) {
	c.drained += bytes
	if !c.creditDue && c.drained >= int64(c.window)/2 {
		c.creditDue = true
		w.creditDue = append(w.creditDue, c)
	}
}

// grantCredit grants the consumers whose bytes have left their window anew.
func (w *writer) grantCredit() {
	for _, c := range w.creditDue {
		c.creditDue = false
		if !c.gone && !c.getter {
			w.resizeWindow(c, time.Now())
			w.propose(c.group, &queue.Credit{Consumer: c.id, Bytes: uint32(c.drained)})
		}
		c.drained, c.messages = 0, 0
	}
	clear(w.creditDue)
	w.creditDue = w.creditDue[:0]
}

// resizeWindow makes the window fit the messages that have left, by granting more or less than they took.
func (w *writer) resizeWindow(c *consumer, now time.Time) {
	if c.messages == 0 {
		return
	}
	consumers := max(len(w.consumers), 1)
	least := int64(firstWindow(consumers))
	most := max(least, min(windowMost, int64(windowsGrown/consumers)))
	change := min(max(c.wanted(now.Sub(c.granted)), least), most) - int64(c.window)
	c.granted = now
	if change < 0 && -change < int64(c.window)/2 {
		return // sizes vary: only a window that is far too large shrinks
	}
	change = max(change, -c.drained)
	c.window = uint32(int64(c.window) + change)
	c.drained += change
}

// wanted is the window that a consumer needs, by what has left in some time. Half of a window leaves before any of it is granted anew, so one
// that held only the prefetch would be the tighter limit.
func (c *consumer) wanted(took time.Duration) int64 {
	size := c.drained / c.messages
	if limit := prefetch(uint16(c.prefetch), c.outlet.limit); limit > 0 && !c.noAck {
		return 2 * int64(limit) * size
	}
	bySpeed := c.drained * int64(windowTime) / int64(max(took, time.Microsecond))
	return max(windowMessages*size, min(bySpeed, int64(c.window)+c.drained/windowGrowth))
}
