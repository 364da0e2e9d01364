package group

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/oplog"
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

// deleteUnused lets a client delete a queue, of which the metadata hear nothing yet.
func deleteUnused(t *testing.T) (*world, *topology.Queue) {
	w := newWorld(t)
	synctest.Wait() // it leads
	w.editor.Listen(func(c topology.Change) { w.group.Follow(c.Queues) })
	q := w.declare("q")
	w.propose(&queue.Delete{Queue: queue.ID(q.ID), Request: 1, IfUnused: true, IfEmpty: true})
	w.want("answer to 1")
	return w, q
}

// TestADeletedQueueTakesNothingMore: it was deleted for being empty and unused.
func TestADeletedQueueTakesNothingMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, q := deleteUnused(t)
		w.publish(1, q.ID, "a")
		synctest.Wait()
		w.want()
		if _, back := w.known(q); back {
			t.Error("a message has brought it back")
		}
		w.must(w.editor.DeleteQueue(t.Context(), "/", "q", 0, nil))
		w.want(fmt.Sprintf("%v 1 and 0 more", queue.Confirm))
		synctest.Sleep(deleteTime)
		if _, back := w.known(q); back {
			t.Error("it is back without metadata")
		}
	})
}

// TestAQueueWhoseDeletionIsLeftHalfDoneServesAgain, with what was published meanwhile, and also if nothing was.
func TestAQueueWhoseDeletionIsLeftHalfDoneServesAgain(t *testing.T) {
	for messages := range uint64(2) {
		synctest.Test(t, func(t *testing.T) {
			w, q := deleteUnused(t)
			for range messages {
				w.publish(1, q.ID, "a")
			}
			synctest.Sleep(deleteTime)
			if c := w.counts(q); c != (queue.Counts{Ready: messages}) {
				t.Errorf("%d messages were published: %+v", messages, c)
			}
		})
	}
}

// openGate is other nodes that have no sessions.
type openGate struct{ Gate }

// Pass implements Gate.
func (openGate) Pass(parcels []Parcel) []Parcel { return parcels }

// Leads implements Gate.
func (openGate) Leads(*Group, bool) {}

// TestANewLeaderLeavesADeletedQueueDeleted, for as long as the client's node may be removing its metadata.
func TestANewLeaderLeavesADeletedQueueDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		synctest.Wait() // it leads
		q := w.declare("q")
		w.group.Follow([]topology.QueueChange{{After: q}})
		synctest.Wait()
		w.onMachine(func(*queue.Set) {
			w.inboxes.Guard(openGate{})
			w.host.machine.Lead(false)
		})
		w.propose(&queue.Delete{Queue: queue.ID(q.ID), Request: 1, IfEmpty: true})
		synctest.Wait()
		w.onMachine(func(*queue.Set) { w.host.machine.Lead(true) })
		w.publish(1, q.ID, "a")
		synctest.Wait()
		w.want()
		if _, back := w.known(q); back {
			t.Error("it is back, and about to be removed with what it takes")
		}
		synctest.Sleep(deleteTime)
		if c := w.counts(q); c != (queue.Counts{Ready: 1}) {
			t.Errorf("nobody has removed it: %+v", c)
		}
	})
}

// newAutoDelete declares an auto-delete queue.
func newAutoDelete(t *testing.T) (*world, *topology.Queue) {
	w := newWorld(t)
	synctest.Wait() // it leads
	q := w.declareAs(topology.QueueDeclaration{VHost: "/", Name: "q", AutoDelete: true})
	w.group.Follow([]topology.QueueChange{{After: q}})
	synctest.Wait()
	return w, q
}

// endAndRevive lets an auto-delete queue lose its consumer, fails the removal if this member makes one, and brings the queue back.
func (w *world) endAndRevive(q *topology.Queue, leading bool) {
	w.propose(&queue.Attach{Queue: queue.ID(q.ID), Consumer: 1, Request: 1, Window: 1 << 20})
	w.propose(&queue.Detach{Consumer: 1})
	if leading {
		(<-w.gone)()
	}
	w.propose(declare(q))
	synctest.Wait()
}

// TestAQueueIsDoomedUntilEveryRemovalIsGivenUp: each time that it ends starts one.
func TestAQueueIsDoomedUntilEveryRemovalIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, q := newAutoDelete(t)
		w.endAndRevive(q, true)
		w.endAndRevive(q, true)
		for _, left := range []int{1, 0} {
			w.group.Stays(queue.ID(q.ID))
			if c := w.counts(q); c != (queue.Counts{Doomed: left > 0}) {
				t.Errorf("%d removals are left: %+v", left, c)
			}
		}
	})
}

// TestANewLeaderOutwaitsTheRemovalOfARevivedQueue, which the earlier leader may have in flight. The queue takes messages meanwhile.
func TestANewLeaderOutwaitsTheRemovalOfARevivedQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, q := newAutoDelete(t)
		w.onMachine(func(*queue.Set) {
			w.inboxes.Guard(openGate{})
			w.host.machine.Lead(false)
		})
		w.endAndRevive(q, false)
		w.onMachine(func(*queue.Set) { w.host.machine.Lead(true) })
		w.publish(1, q.ID, "a")
		if c := w.counts(q); c != (queue.Counts{Ready: 1, Doomed: true}) {
			t.Errorf("at first: %+v", c)
		}
		synctest.Sleep(deleteTime)
		if c := w.counts(q); c != (queue.Counts{Ready: 1}) {
			t.Errorf("nobody has removed it: %+v", c)
		}
	})
}

// TestACancelWaitsOnlyForItsOwnQueue: on a busy broker some queue is always being removed.
func TestACancelWaitsOnlyForItsOwnQueue(t *testing.T) {
	w := newWorld(t)
	removed := w.endQueue("earlier", queue.SessionKey{Node: 1, Session: 101}, 1)
	for request := uint32(1); request <= 2; request++ {
		mine := w.endQueue(fmt.Sprint("mine", request), me, request)
		others := removed
		removed = w.endQueue(fmt.Sprint("later", request), queue.SessionKey{Node: 1, Session: 102}, request)
		others()
		w.want()
		mine()
		w.want(fmt.Sprint("answer to ", request))
	}
}

// TestTwoCancelsWaitForBothQueues, whichever is removed first.
func TestTwoCancelsWaitForBothQueues(t *testing.T) {
	w := newWorld(t)
	first, second := w.endQueue("a", me, 1), w.endQueue("b", me, 2)
	first()
	w.want()
	second()
	w.want("answer to 1", "answer to 2")
}

// endQueue has a session cancel the only consumer of a new auto-delete queue. It returns what to call when the metadata are gone.
func (w *world) endQueue(name string, by queue.SessionKey, request uint32) (removed func()) {
	q := w.declareAs(topology.QueueDeclaration{VHost: "/", Name: name, AutoDelete: true})
	var b queue.Batch
	b.Add(declare(q))
	b.Add(&queue.Attach{Queue: queue.ID(q.ID), Consumer: request})
	b.Add(&queue.Detach{Consumer: request, Request: request})
	w.must(w.group.Propose(oplog.Batch{From: oplog.Origin{Node: by.Node, Session: by.Session}, Data: b.Bytes()}))
	return <-w.gone
}
