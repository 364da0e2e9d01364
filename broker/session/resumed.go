package session

import (
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// resumed restores the window credit that a consumer has lost to deliveries which were in flight when their leader failed and will not be resent.
func (w *writer) resumed(e *group.Event) {
	c := w.consumers[e.Consumer]
	if c == nil || c.gone {
		return
	}
	here := c.drained
	for i := range c.onChannel.waiting {
		if h := &c.onChannel.waiting[i]; h.consumer == c {
			here += costOf(&h.event)
		}
	}
	for i := range c.early {
		here += costOf(&c.early[i])
	}
	if lost := int64(c.window) - int64(e.Ready) - here; lost > 0 {
		w.drain(c, lost)
	}
}

// costOf returns how much of a window the messages of an event use.
func costOf(e *group.Event) int64 {
	return int64(e.Count) * (int64(e.Stride) + queue.DeliveryOverhead)
}
