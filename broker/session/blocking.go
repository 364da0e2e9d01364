package session

import (
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// A worker without a prefetch count may take hours to read what was written to it, and the writer is blocked for as long. Its acks must
// not wait for that. So the writer lends its state to the reader while it writes deliveries, and the reader settles them.

// blockedTime is how long a write lasts before the reader steps in.
const blockedTime = 10 * time.Millisecond

// blocking guards the writer's state, except its output.
type blocking struct {
	mu    sync.Mutex // held by the writer, except during a write while lends is set
	lends bool       // no order is half done, and none has been taken that acks in the mailbox must follow
	since time.Time  // when the write began
}

// during calls write, and lends the state meanwhile if it may.
func (b *blocking) during(write func() error) error {
	if b.lends {
		b.since = time.Now()
		b.mu.Unlock()
		defer b.mu.Lock()
	}
	return write()
}

// settleIfBlocked handles the acks in the mailbox that it can, if the writer is blocked on the socket. It returns true if all acks so far
// have been submitted to their groups. owner: the reader
func (w *writer) settleIfBlocked() bool {
	if !w.blocking.mu.TryLock() {
		return false
	}
	defer w.blocking.mu.Unlock()
	if time.Since(w.blocking.since) < blockedTime {
		return false
	}
	for w.settleFirst() {
	}
	if w.acked || w.settling.consumer != nil { // perhaps by the writer, before it blocked
		w.closeSettling()
		w.flushCounts()
		w.flush()
	}
	return !w.box.hasAcks()
}

// settleFirst handles the first order that acks must not pass, and reports whether they may now.
func (w *writer) settleFirst() bool {
	at, o, waiting := w.box.firstUnpassable()
	if o.early != nil {
		o.early(w)
		w.acked = true // its commands are submitted like acks
		return true
	}
	n := 0
	for ; n < len(o.acks) && w.passes(&o.acks[n], waiting) && w.needsNoOutput(&o.acks[n]); n++ {
		w.acked = true
		w.acknowledge(&o.acks[n])
	}
	if n > 0 {
		w.box.dropAcks(at, n)
	}
	return n > 0 && n == len(o.acks)
}

// passes reports whether an ack may be settled ahead of the orders of these channels. It must cause no delivery to a no-ack consumer whose
// channel is about to close, which would drop it. Requeues could also change places with those of that channel.
func (w *writer) passes(a *ack, waiting []uint16) bool {
	return len(waiting) == 0 || a.method == protocol.BasicAckID && !w.hadNoAckConsumer.Load() && !slices.Contains(waiting, a.channel)
}

// cancelsSilently reports whether a basic.cancel writes nothing until its queue answers.
func (w *writer) cancelsSilently(c *channel, tag string) bool {
	o := w.channel(c.number)
	return o != nil && o.channel == c && !o.closed && o.consumers[tag] != nil && w.backend(o.consumers[tag].group) != nil
}

// needsNoOutput reports whether an ack can be handled without writing an error, or a delivery that the channel's limit has held back.
// Transactions are left to the writer.
func (w *writer) needsNoOutput(a *ack) bool {
	o := w.channel(a.channel)
	return o != nil && o.limit == 0 && o.tx == nil && w.outstanding(o, a.tag)
}
