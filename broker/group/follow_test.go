package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

func TestQueuesFollowTheCatalog(t *testing.T) {
	w := newWorld(t)
	w.editor.Listen(func(c topology.Change) { w.group.Follow(c.Queues) })
	q := w.declare("q")
	if config, ok := w.known(q); !ok || config != *q.Config {
		t.Errorf("%+v %v", config, ok)
	}
	_, err := w.store.Commit(context.Background(), meta.Txn{Ops: []meta.Op{{
		Key: "policy/%2F/p", Value: []byte(`{"pattern":"","apply-to":"all","definition":{"max-length":5}}`),
	}}}, nil)
	w.must(err)
	if config, ok := w.known(q); !ok || config.MaxLength != 5 {
		t.Errorf("%+v %v", config, ok)
	}
	w.must(w.editor.DeleteQueue(context.Background(), "/", "q", 0, nil))
	if _, ok := w.known(q); ok {
		t.Error("it is still there")
	}
	again := w.declare("q")
	if _, ok := w.known(again); !ok || again.ID == q.ID {
		t.Error("it is not there again")
	}
}

// TestAGroupLeavesOthersQueuesAlone.
func TestAGroupLeavesOthersQueuesAlone(t *testing.T) {
	w := newWorld(t)
	q := w.declare("q")
	foreign := *q
	foreign.Group, foreign.ID = 2, q.ID+1
	w.group.Follow([]topology.QueueChange{{After: &foreign}})
	if _, ok := w.known(&foreign); ok {
		t.Error("a queue of another group is here")
	}
	w.group.Follow([]topology.QueueChange{{After: q}})
	w.group.Follow([]topology.QueueChange{{Before: &foreign}, {Before: q, After: &foreign}}) // it moves away
	if _, ok := w.known(q); ok {
		t.Error("a queue that has moved is still here")
	}
}

// TestAPublishMayOvertakeItsQueue: the Catalog knows it, its machine does not yet. One for a queue that nobody knows was
// for one that is deleted, and counts as handled.
func TestAPublishMayOvertakeItsQueue(t *testing.T) {
	w := newWorld(t)
	q := w.declare("q") // nobody follows
	w.publish(1, q.ID, "a", "b", "c")
	w.said()
	w.publish(4, q.ID, "d")
	w.publish(7, q.ID+1, "lost", "lost too")
	w.onMachine(func(*queue.Set) {})
	if got := w.said(); !slices.Contains(got, fmt.Sprintf("%v 7 and 0 more", queue.Confirm)) || !slices.Contains(got, fmt.Sprintf("%v 8 and 0 more", queue.Confirm)) {
		t.Errorf("%q", got)
	}
	var counts queue.Counts
	w.onMachine(func(s *queue.Set) { counts, _ = s.Counts(queue.ID(q.ID)) })
	if counts.Ready != 4 {
		t.Errorf("%d messages", counts.Ready)
	}
	w.propose(&queue.Attach{Queue: queue.ID(q.ID), Consumer: 1, Request: 1, Window: 1 << 20, NoAck: true})
	w.want("answer to 1", fmt.Sprintf("%v 1 of a to 1", queue.Deliver), fmt.Sprintf("%v 4 of d to 1", queue.Deliver))
}

// TestANewLeaderMakesItsQueuesThoseOfTheCatalog.
func TestANewLeaderMakesItsQueuesThoseOfTheCatalog(t *testing.T) {
	w := newWorld(t)
	kept, lost := w.declare("kept"), w.declare("lost")
	w.group.Follow([]topology.QueueChange{{After: kept}, {After: lost}})
	w.onMachine(func(*queue.Set) { w.host.machine.Lead(false) })
	asked := make(chan int64, 1)
	w.must(w.group.Ask(func(s *queue.Set) {
		c, ok := s.Counts(queue.ID(kept.ID))
		if _, there := s.Counts(queue.ID(lost.ID)); !ok || there {
			t.Error("answered before the queues were reconciled")
		}
		asked <- int64(c.Ready)
	}))
	w.must(w.editor.DeleteQueue(context.Background(), "/", "lost", 0, nil))
	late := w.declare("late")
	_, err := w.store.Commit(context.Background(), meta.Txn{Ops: []meta.Op{{
		Key: "policy/%2F/p", Value: []byte(`{"pattern":"kept","apply-to":"all","definition":{"max-length":5}}`),
	}}}, nil)
	w.must(err)
	w.publish(1, kept.ID, "a")
	w.want() // who does not lead says nothing
	w.onMachine(func(*queue.Set) {
		if w.group.Leading() {
			t.Error("still leading")
		}
		w.host.machine.Lead(true)
	})
	if n := <-asked; n != 1 {
		t.Errorf("%d messages were counted", n)
	}
	if _, ok := w.known(lost); ok {
		t.Error("a queue that was deleted is still there")
	}
	if _, ok := w.known(late); !ok {
		t.Error("a queue that was declared is not there")
	}
	if config, ok := w.known(kept); !ok || config.MaxLength != 5 {
		t.Errorf("%+v %v", config, ok)
	}
}

// TestAChangeRightBehindALookAtTheCatalog has the last word, whatever the group had looked for.
func TestAChangeRightBehindALookAtTheCatalog(t *testing.T) {
	looks := map[string]func(*world, *topology.Queue){
		"a new leader":  func(w *world, _ *topology.Queue) { w.onMachine(func(*queue.Set) { w.host.machine.Lead(true) }) },
		"early message": func(w *world, q *topology.Queue) { w.publish(1, q.ID, "a") },
	}
	changes := map[string]func(*world) error{
		"deleted": func(w *world) error { return w.editor.DeleteQueue(context.Background(), "/", "q", 0, nil) },
		"limited": func(w *world) error {
			_, err := w.store.Commit(context.Background(), meta.Txn{Ops: []meta.Op{{
				Key: "policy/%2F/p", Value: []byte(`{"pattern":"","apply-to":"all","definition":{"max-length":5}}`),
			}}}, nil)
			return err
		},
	}
	for why, look := range looks {
		for what, change := range changes {
			t.Run(why+"/"+what, func(t *testing.T) { changeBehindALook(t, look, change) })
		}
	}
}

func changeBehindALook(t *testing.T, look func(*world, *topology.Queue), change func(*world) error) {
	var between atomic.Pointer[func()]
	w := newWorld(t, func(h *Hooks) {
		newest := h.Catalog
		h.Catalog = func() *topology.Catalog {
			c := newest()
			if f := between.Swap(nil); f != nil {
				(*f)()
			}
			return c
		}
	})
	leads := make(chan struct{})
	w.must(w.group.Ask(func(*queue.Set) { close(leads) }))
	<-leads
	q := w.declare("q") // nobody follows yet
	w.editor.Listen(func(c topology.Change) { w.group.Follow(c.Queues) })
	changed := make(chan error, 1)
	asSoonAsPossible := func() {
		if !w.group.following.TryLock() {
			go func() { changed <- change(w) }()
			return
		}
		w.group.following.Unlock()
		changed <- change(w)
	}
	between.Store(&asSoonAsPossible)
	look(w, q)
	w.must(<-changed)
	want := w.editor.Catalog().QueueByID(q.ID)
	if config, known := w.known(q); known != (want != nil) || known && config != *want.Config {
		t.Errorf("the machine has it: %v, as %+v; the Catalog has %+v", known, config, want)
	}
}

// limitTo has a policy limit the length of all queues.
func (w *world) limitTo(length int) {
	w.t.Helper()
	_, err := w.store.Commit(context.Background(), meta.Txn{Ops: []meta.Op{{
		Key: "policy/%2F/p", Value: fmt.Appendf(nil, `{"pattern":"","apply-to":"all","definition":{"max-length":%d}}`, length),
	}}}, nil)
	w.must(err)
}

// lead begins or ends the leadership, and waits until what follows from that is applied.
func (w *world) lead(leading bool) {
	w.onMachine(func(*queue.Set) { w.host.machine.Lead(leading) })
	w.onMachine(func(*queue.Set) {})
}

// limitedWorld has a queue of one message at most, in a cluster whose store answers only the first leader. While stale is set, that is the Catalog.
func limitedWorld(t *testing.T, stale *atomic.Pointer[topology.Catalog]) (*world, *topology.Queue) {
	t.Helper()
	var first sync.Once
	asked := make(chan func(), 1)
	w := newWorld(t, func(h *Hooks) {
		newest := h.Catalog
		h.Catalog = func() *topology.Catalog { return cmp.Or(stale.Load(), newest()) }
		h.CaughtUp = func(done func()) { first.Do(func() { asked <- done }) }
	})
	(<-asked)()
	w.onMachine(func(*queue.Set) {})
	w.editor.Listen(func(c topology.Change) {
		if !w.host.deposed.Load() {
			w.group.Follow(c.Queues)
		}
	})
	q := w.declare("q")
	w.limitTo(1)
	return w, q
}

// wantReady checks how many messages a queue holds.
func (w *world) wantReady(q *topology.Queue, want int) {
	w.t.Helper()
	var counts queue.Counts
	w.onMachine(func(s *queue.Set) { counts, _ = s.Counts(queue.ID(q.ID)) })
	if int(counts.Ready) != want {
		w.t.Errorf("%d messages, want %d", counts.Ready, want)
	}
}

// TestANewLeaderDropsNothingByALiftedLimit, though the store has not told it yet that its metadata are the newest.
func TestANewLeaderDropsNothingByALiftedLimit(t *testing.T) {
	w, q := limitedWorld(t, new(atomic.Pointer[topology.Catalog]))
	w.lead(false)
	w.host.deposed.Store(true)
	w.limitTo(3)
	w.host.deposed.Store(false)
	w.lead(true)
	w.publish(1, q.ID, "a", "b", "c")
	w.wantReady(q, 3)
	w.limitTo(5)
	w.publish(4, q.ID, "d", "e")
	w.wantReady(q, 5)
}

// TestANewLeaderBringsNoLiftedLimitBack: its metadata are older than those of the leader before.
func TestANewLeaderBringsNoLiftedLimitBack(t *testing.T) {
	var stale atomic.Pointer[topology.Catalog]
	w, q := limitedWorld(t, &stale)
	old := w.editor.Catalog()
	w.limitTo(3)
	w.publish(1, q.ID, "a", "b", "c")
	w.lead(false)
	stale.Store(old)
	w.lead(true)
	w.group.Follow([]topology.QueueChange{{Before: q, After: old.QueueByID(q.ID)}})
	w.wantReady(q, 3)
	stale.Store(nil)
	w.limitTo(5)
	w.publish(4, q.ID, "d", "e")
	w.wantReady(q, 5)
}

// TestWhatComesBackToANewLeaderMeetsNoLiftedLimit: a session of the node's earlier life had it in its hands.
func TestWhatComesBackToANewLeaderMeetsNoLiftedLimit(t *testing.T) {
	w, q := limitedWorld(t, new(atomic.Pointer[topology.Catalog]))
	w.propose(&queue.Attach{Queue: queue.ID(q.ID), Consumer: 1, Window: 1 << 20})
	w.publish(1, q.ID, "a", "b", "c")
	w.wantReady(q, 0)
	w.lead(false)
	w.host.deposed.Store(true)
	w.limitTo(3)
	w.host.deposed.Store(false)
	w.onMachine(func(*queue.Set) { w.group.hooks.FirstSession = me.Session + 1 })
	w.lead(true)
	w.wantReady(q, 3)
}
