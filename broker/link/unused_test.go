package link

import (
	"context"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/oplog"
)

// removal is a node's wish that the metadata of a queue go.
type removal struct {
	node uint64
	id   queue.ID
	done func()
}

func (w *world) queueGone(r removal) {
	if w.removals == nil {
		r.done()
		return
	}
	w.removals <- r
}

// lastConsumer declares an auto-delete queue, and gives the session of its only consumer.
func (w *world) lastConsumer() (*session, queue.ID) {
	w.t.Helper()
	w.removals = make(chan removal, 8)
	declaration := topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true, AutoDelete: true}
	q, err := w.editor.DeclareQueue(context.Background(), declaration, topology.Unlimited("anybody"), nil)
	w.must(err)
	s, id := w.session(4, 100), queue.ID(q.ID)
	w.eventually("the queue", func() bool { return w.has(1, id) })
	s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
	s.answer(1)
	return s, id
}

// has tells whether a leader's machine has a queue.
func (w *world) has(node uint64, id queue.ID) bool {
	w.t.Helper()
	said := make(chan bool, 1)
	w.must(w.groups[node].Ask(func(s *queue.Set) { _, ok := s.Counts(id); said <- ok }))
	return <-said
}

// TestAQueueEndsThoughItsLeaderChanges: the last consumer of an auto-delete queue goes, and the leader does not get to remove the
// metadata. The next leader does, and only then is the consumer answered.
func TestAQueueEndsThoughItsLeaderChanges(t *testing.T) {
	w := newWorld(t)
	s, id := w.lastConsumer()
	w.log.hold(true)
	s.do(&queue.Detach{Consumer: 1, Request: 2})
	w.log.until("the cancellation to be proposed", func() bool {
		n := len(w.log.waiting)
		return n > 0 && w.log.waiting[n-1].From == oplog.Origin{Node: 4, Session: 100, Seq: 2}
	})
	w.log.lead(2, 100)
	w.log.hold(false)
	if w.has(2, id) {
		t.Fatal("the next leader has made the queue anew")
	}
	s.publish(w.declare("other"), 1, 1) // is behind the cancellation, and its confirm waits for nothing
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 })
	s.until("no answer", func() bool {
		if len(s.answers[2]) > 0 {
			t.Error("the consumer is answered while the metadata have the queue")
		}
		return true
	})
	asked := false
	for len(w.removals) > 0 {
		if r := <-w.removals; r.node == 2 && r.id == id {
			asked = true
			r.done()
		}
	}
	if !asked {
		t.Fatal("the next leader leaves the metadata")
	}
	if outcome := s.answer(2); outcome != queue.Done || len(s.told) > 0 {
		t.Errorf("the answer is %v, and the session was told %q", outcome, s.told)
	}
}

// TestAQueueThatCameBackStays: its metadata could not be removed, and a message has brought it back. The next leader leaves it alone.
func TestAQueueThatCameBackStays(t *testing.T) {
	w := newWorld(t)
	s, id := w.lastConsumer()
	s.do(&queue.Detach{Consumer: 1, Request: 2})
	(<-w.removals).done()
	s.answer(2)
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 })
	w.log.lead(2, 0)
	if n := w.ready(2, id); n != 1 || len(w.removals) > 0 {
		t.Errorf("the queue has %d messages, and its removal was asked for %d times more", n, len(w.removals))
	}
}
