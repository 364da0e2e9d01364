package group

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// letterOf lets a message die, and gives the number of its letter.
func (w *world) letterOf(q *topology.Queue) uint64 {
	w.publish(0, q.ID, "dies")
	var first, next uint64
	for range 4 { // the queue may have to be declared first
		w.onMachine(func(s *queue.Set) { first, next = s.OutboxNumbers(queue.ID(q.ID)) })
	}
	if first == next {
		w.t.Fatal("no letter waits")
	}
	return next - 1
}

// beginAnew gives up the group, and moves the clock.
func (w *world) beginAnew(byMs int64) {
	hooks := w.group.hooks
	w.must(w.group.Close())
	w.now.Add(byMs)
	var err error
	w.seq = 0
	w.group, err = Open(1, w.host, []uint64{1}, w.inboxes, hooks, zerolog.Nop())
	w.must(err)
}

// TestAGroupThatBeginsAnewIsAnotherSource, for the time of the lost log may have been ahead. Otherwise it stays the same: letters that are
// sent again are to be known.
func TestAGroupThatBeginsAnewIsAnotherSource(t *testing.T) {
	w := newWorld(t)
	q := w.declare("q", protocol.Field{Key: "x-dead-letter-exchange", Value: "x"}, protocol.Field{Key: "x-max-length", Value: int32(0)})
	source := func() uint64 {
		w.letterOf(q)
		var stored bytes.Buffer
		var err error
		w.onMachine(func(s *queue.Set) { err = s.Snapshot(&stored) })
		restored := queue.NewSet(nil)
		w.must(errors.Join(err, restored.Restore(&stored)))
		from, _ := restored.Origin(queue.ID(q.ID))
		return from.Source
	}
	before := source()
	w.now.Add(1000)
	w.lead(false)
	w.lead(true)
	if source() != before {
		t.Error("a new leader is another source")
	}
	w.beginAnew(-60_000)
	if source() == before {
		t.Error("targets take its letters for those that they had")
	}
}

// TestAGroupThatBeginsAnewRepeatsNoNumberOfALetter: targets in other groups would take the letter for a copy, and drop it.
func TestAGroupThatBeginsAnewRepeatsNoNumberOfALetter(t *testing.T) {
	w := newWorld(t)
	q := w.declare("q", protocol.Field{Key: "x-dead-letter-exchange", Value: "x"}, protocol.Field{Key: "x-max-length", Value: int32(0)})
	before := w.letterOf(q)
	w.beginAnew(1000)
	if after := w.letterOf(q); after <= before {
		t.Errorf("letter %d comes after letter %d", after, before)
	}
}

// TestANewLeaderWaitsForNoRevisionOfAnotherStore: the log was restored from a backup, and the metadata count their revisions anew.
func TestANewLeaderWaitsForNoRevisionOfAnotherStore(t *testing.T) {
	w := newWorld(t)
	w.propose(&queue.Knows{Revision: 1_000_000})
	w.lead(false)
	w.lead(true)
	w.publish(1, 7, "for a queue that was deleted")
	w.onMachine(func(*queue.Set) {})
	w.want(fmt.Sprintf("%v 1 and 0 more", queue.Confirm))
}

// TestALeaderWaitsForNoRevisionThatTheStoreLacks: etcd was restored, and a node that had not noticed it yet has published.
func TestALeaderWaitsForNoRevisionThatTheStoreLacks(t *testing.T) {
	asked := make(chan func(), 10)
	w := newWorld(t, func(h *Hooks) { h.CaughtUp = func(done func()) { asked <- done } })
	(<-asked)()
	w.propose(&queue.Knows{Revision: 1_000_000})
	w.publish(1, 7, "for a queue that was deleted")
	w.onMachine(func(*queue.Set) {})
	w.want()
	for len(asked) > 0 {
		(<-asked)()
	}
	w.onMachine(func(*queue.Set) {})
	w.want(fmt.Sprintf("%v 1 and 0 more", queue.Confirm))
}

// TestANewLeaderForwardsTheLettersThatWait, though no further message dies.
func TestANewLeaderForwardsTheLettersThatWait(t *testing.T) {
	woken := false
	w := newWorld(t, func(h *Hooks) { h.DeadLetters = func(*Group, queue.ID) { woken = true } })
	w.letterOf(w.declare("q", protocol.Field{Key: "x-dead-letter-exchange", Value: "x"}, protocol.Field{Key: "x-max-length", Value: int32(0)}))
	w.lead(false)
	woken = false
	if w.lead(true); !woken {
		t.Error("the forwarder is not woken")
	}
}
