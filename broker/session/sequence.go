package session

import (
	"time"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/routing"
)

// The reader submits publishes, and the writer acknowledgements. The two run side by side, except where a client can tell their order.

// awaitAcks waits until all acks so far have been submitted to their groups, for operations that depend on them.
func (r *reader) awaitAcks() { r.awaitAcksUnless(func() bool { return false }) }

// awaitRequeues has a publish follow the messages that were requeued before it. It does not wait for a writer that is blocked on the
// socket: the client may not read until it has sent its messages.
func (r *reader) awaitRequeues() {
	r.requeued = false
	r.awaitAcksUnless(r.writerIsBlocked)
}

// queueFilter is a set of queues in one word. It may have more than were added.
type queueFilter uint64

func (f *queueFilter) add(id uint64)          { *f |= 1 << (id % 64) }
func (f *queueFilter) mayHave(id uint64) bool { return *f&(1<<(id%64)) != 0 }

// awaitRoomFromAcks has a message follow the acks before it, if its channel consumes from one of its queues, and that queue would drop or
// refuse a message for want of the room that they make. It waits as awaitRequeues does.
func (r *reader) awaitRoomFromAcks(c *channel, route *routing.Route, m *message.Message) {
	if r.settled && len(r.acks) == 0 {
		return
	}
	nowOrNever := m.Flags&message.FlagExpiration != 0 && m.Expiration == 0
	for i := range route.Groups {
		for _, id := range route.Groups[i].Queues {
			if !c.consumed.mayHave(uint64(id)) {
				continue
			}
			if q := r.catalog().QueueByID(uint64(id)); q != nil && (nowOrNever || q.Config.NeedsRoom()) {
				r.awaitAcksUnless(r.writerIsBlocked)
				return
			}
		}
	}
}

// seenWrite is a write to the socket, and when the reader first saw it under way.
type seenWrite struct {
	number uint64
	at     time.Time
}

// writerIsBlocked reports whether one write has been seen under way for blockedTime.
func (r *reader) writerIsBlocked() bool {
	if !r.conn.writing.Load() {
		return false
	}
	if number := r.conn.writes.Load(); number != r.seenWrite.number {
		r.seenWrite = seenWrite{number, time.Now()}
	}
	return time.Since(r.seenWrite.at) >= blockedTime
}

// awaitAcksUnless is awaitAcks that now and then asks whether to give up.
func (r *reader) awaitAcksUnless(givesUp func() bool) {
	r.closeAcks()
	if r.settled {
		return
	}
	r.postOrders()
	if r.settled = r.writer.settleIfBlocked(); r.settled || givesUp() {
		return
	}
	done := make(chan struct{})
	r.orderPassable(func(w *writer) { w.flush(); close(done) })
	r.postOrders()
	r.awaitWriter(func() {
		for pause := 2 * blockedTime; !r.settled && !givesUp(); pause = min(2*pause, time.Second) {
			select {
			case <-done:
				r.settled = true
			case <-r.torn:
				r.settled = true
			case <-time.After(pause):
				r.settled = r.writer.settleIfBlocked()
			}
		}
	})
}

// submitPublishes submits the pending publishes, so that the commands of later orders follow them.
func (r *reader) submitPublishes() {
	r.postOrders()
	if err := r.door.Flush(); err != nil {
		r.logger.Error().Err(err).Msg("a batch was not taken")
	}
}

// orderAfterPublishes is order for work that must follow the pending publishes.
func (r *reader) orderAfterPublishes(do func(*writer)) {
	r.submitPublishes()
	r.order(do)
}
