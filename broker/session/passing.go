package session

import (
	"context"
	"encoding/binary"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Messages held by deduplicating exchanges must drain before a binding or an exchange downstream of them is removed: see
// topology.Editor.WaitUntilRouted. Only the channel waits for that, and its acks continue: the messages may need space in a queue that this same
// client consumes.

// afterDedupDrained calls remove once the exchanges' memories have routed the messages they hold, including those that this connection has
// published. remove must not borrow from the frame.
func (r *reader) afterDedupDrained(c *channel, id protocol.MethodID, memories []*topology.Queue, remove func()) {
	if len(memories) == 0 {
		remove()
		return
	}
	var err error // set before the channel is resumed
	c.removal = func() {
		if err != nil {
			r.fail(c, asRefusal(err), id)
			return
		}
		remove()
	}
	r.parkUndone(c, 0)
	ctx, end := context.WithCancel(context.Background())
	r.orderAfterPublishes(func(w *writer) {
		w.flush()
		go func() {
			defer end()
			for _, memory := range memories {
				applied := make(chan struct{})
				w.door.Behind(memory.Group, func() { r.door.Behind(memory.Group, func() { close(applied) }) })
				select {
				case <-applied:
				case <-ctx.Done():
					return
				}
			}
			err = r.env.Editor.WaitUntilRouted(ctx, memories)
		}()
	})
	go func() {
		defer end()
		select {
		case <-ctx.Done():
			r.resume(c)
		case <-r.torn:
		}
	}()
}

// runPendingRemoval performs the removal that a channel was parked for.
func (r *reader) runPendingRemoval(c *channel) {
	remove := c.removal
	c.removal = nil
	if remove != nil && !c.failed.Load() && !r.closing.Load() {
		remove()
	}
}

// overtakes reports whether a frame of a parked channel can be handled without buffering: it settles a delivery, and only a removal or a
// basic.cancel precedes it. Tag 0 means all deliveries, including those that a cancelled consumer is still sent.
func (c *channel) overtakes(f protocol.Frame) bool {
	if c.removal == nil && !c.cancels || len(c.frames) > 0 || f.Type != protocol.FrameMethod {
		return false
	}
	id, args := protocol.SplitMethod(f.Payload)
	if c.cancels && (len(args) < 8 || binary.BigEndian.Uint64(args) == 0) {
		return false
	}
	return id == protocol.BasicAckID || id == protocol.BasicNackID || id == protocol.BasicRejectID
}
