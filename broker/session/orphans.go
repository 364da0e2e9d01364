package session

import (
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// CancelOrphans cancels the consumers whose queues are no longer in the Catalog. That is their group's task, but a queue can be deleted
// while its group has no leader. It does not wait.
func (g *Registry) CancelOrphans() {
	g.Each(func(s *Session) { s.writer.box.order((*writer).cancelOrphans) })
}

func (w *writer) cancelOrphans() {
	catalog := w.env.Editor.Catalog()
	for id, c := range w.consumers {
		if c.attached && !c.gone && !c.getter && catalog.QueueByID(c.queue) == nil {
			w.cancelled(&group.Event{Kind: queue.Cancelled, Consumer: id, Group: c.group})
		}
	}
}
