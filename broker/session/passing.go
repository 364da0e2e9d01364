package session

import (
	"context"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// What deduplicating exchanges hold passes before a binding or an exchange behind them is removed: see topology.Editor.LetPass. Only the channel
// waits for that, and not its acknowledgements: the messages may need room in a queue that this very client consumes.

// oncePassed calls remove when the memories have routed what they hold, and what the connection has published to them. remove must borrow nothing
// from the frame.
func (r *reader) oncePassed(c *channel, id protocol.MethodID, memories []*topology.Queue, remove func()) {
	if len(memories) == 0 {
		remove()
		return
	}
	var err error // is set before the channel is resumed
	c.removal = func() {
		if err != nil {
			r.fail(c, asRefusal(err), id)
			return
		}
		remove()
	}
	r.parkUndone(c, 0)
	ctx, end := context.WithCancel(context.Background())
	r.before(func(w *writer) {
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
			err = r.env.Editor.LetPass(ctx, memories)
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

// endPassing makes the removal that a channel has waited for.
func (r *reader) endPassing(c *channel) {
	remove := c.removal
	c.removal = nil
	if remove != nil && !c.failed.Load() && !r.closing.Load() {
		remove()
	}
}

// overtakes reports whether a frame of a parked channel need not be kept: it settles a delivery, and only a removal is before it.
func (c *channel) overtakes(f protocol.Frame) bool {
	if c.removal == nil || len(c.frames) > 0 || f.Type != protocol.FrameMethod {
		return false
	}
	id, _ := protocol.SplitMethod(f.Payload)
	return id == protocol.BasicAckID || id == protocol.BasicNackID || id == protocol.BasicRejectID
}
