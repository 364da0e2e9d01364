package group

import (
	"fmt"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// counts gives what a declaration is told of a queue, behind all that was proposed and what the group has proposed for that.
func (w *world) counts(q *topology.Queue) (c queue.Counts) {
	w.said()
	w.onMachine(func(*queue.Set) { c = w.group.Counts(queue.ID(q.ID)) })
	return c
}

// TestAQueueThatHasEndedStaysSoWhileItIsRemoved: neither a message nor a lease brings it back, for a consumer that would lose it a moment later.
func TestAQueueThatHasEndedStaysSoWhileItIsRemoved(t *testing.T) {
	w := newWorld(t)
	q := w.declareAs(topology.QueueDeclaration{VHost: "/", Name: "q", AutoDelete: true})
	config := *q.Config
	config.ExpiresMs = 60_000
	leased := *q
	leased.Config = &config
	w.group.Follow([]topology.QueueChange{{After: q}})
	w.propose(&queue.Attach{Queue: queue.ID(q.ID), Consumer: 1, Request: 1, Window: 1 << 20})
	w.want("answer to 1")
	w.propose(&queue.Detach{Consumer: 1})
	failed := <-w.gone
	w.publish(1, q.ID, "a")
	w.onMachine(func(*queue.Set) {})
	w.want(fmt.Sprintf("%v 1 and 0 more", queue.Confirm))
	w.propose(Lease(&leased, false))
	if _, back := w.known(q); back || !w.counts(q).Absent {
		t.Fatal("the queue is back")
	}
	failed()
	w.publish(2, q.ID, "b")
	if c := w.counts(q); c != (queue.Counts{Ready: 1, Doomed: true}) {
		t.Errorf("while the metadata take no changes: %+v", c)
	}
	w.group.Stays(queue.ID(q.ID))
	if c := w.counts(q); c != (queue.Counts{Ready: 1}) {
		t.Errorf("once its removal is given up: %+v", c)
	}
}
