package session

import (
	"context"
	"encoding/binary"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Messages held by deduplicating exchanges must drain before a binding or an exchange downstream of them is removed: see
// topology.Editor.WaitUntilRouted. Only the channel waits for that, and its acks continue: the messages may need space in a queue that this same
// client consumes. Likewise, a new binding of a recent-history exchange must not overtake the messages on their way into the history.

// afterDedupDrained calls remove once the exchanges' memories have routed the messages they hold, including those that this connection has
// published.
func (r *reader) afterDedupDrained(c *channel, id protocol.MethodID, memories []*topology.Queue, remove func()) {
	r.afterStored(c, id, memories, r.env.Editor.WaitUntilRouted, remove)
}

// afterRemembered calls bind once the source of the binding, if it keeps a recent history, has what this connection has published to it.
func (r *reader) afterRemembered(c *channel, id protocol.MethodID, source string, bind func()) {
	r.afterStored(c, id, r.catalog().History(r.vhost, source), func(context.Context, []*topology.Queue) error { return nil }, bind)
}

// afterStored parks a channel until the memories of exchanges have this connection's messages and wait has returned, and then calls change.
// change must not borrow from the frame.
func (r *reader) afterStored(
	c *channel, id protocol.MethodID, memories []*topology.Queue, wait func(context.Context, []*topology.Queue) error, change func(),
) {
	if len(memories) == 0 {
		change()
		return
	}
	var err error // set before the channel is resumed
	c.change = func() {
		if err != nil {
			r.fail(c, asRefusal(err), id)
			return
		}
		change()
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
			err = wait(ctx, memories)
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

// runPendingChange makes the change that a channel was parked for.
func (r *reader) runPendingChange(c *channel) {
	change := c.change
	c.change = nil
	if change != nil && !c.failed.Load() && !r.closing.Load() {
		change()
	}
}

// overtakes reports whether a frame of a parked channel can be handled without buffering: it settles a delivery, and only such a change or a
// basic.cancel precedes it. Tag 0 means all deliveries, including those that a cancelled consumer is still sent.
func (c *channel) overtakes(f protocol.Frame) bool {
	if c.change == nil && !c.cancels || len(c.frames) > 0 || f.Type != protocol.FrameMethod {
		return false
	}
	id, args := protocol.SplitMethod(f.Payload)
	if c.cancels && (len(args) < 8 || binary.BigEndian.Uint64(args) == 0) {
		return false
	}
	return id == protocol.BasicAckID || id == protocol.BasicNackID || id == protocol.BasicRejectID
}
