package group

import (
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/oplog"
)

// replayingHost has logs that accept proposals before their machines hear that they lead, as a sole voter's does while it is replayed.
type replayingHost struct{ *host }

type unled struct{ oplog.Machine }

func (unled) Lead(bool) {}

func (h replayingHost) Open(group uint64, members []uint64, m oplog.Machine) (oplog.Log, error) {
	h.machine = m
	return h.DirectHost.Open(group, members, unled{m})
}

// TestNoChangeOvertakesTheFirstEntryOfALife: another group is quicker to start, and the end of one of its queues takes along an exchange
// whose messages are here. An entry for that would count the downtime against all queues.
func TestNoChangeOvertakesTheFirstEntryOfALife(t *testing.T) {
	w := newWorld(t)
	w.must(w.group.Close())
	var err error
	w.group, err = Open(1, replayingHost{w.host}, []uint64{1}, w.inboxes, w.group.hooks, zerolog.Nop())
	w.must(err)
	w.changeAndLead()
}

// TestNoChangeOvertakesTheFirstEntryOfATerm: the log of a member that is elected again accepts proposals a moment before its machine knows.
func TestNoChangeOvertakesTheFirstEntryOfATerm(t *testing.T) {
	w := newWorld(t)
	w.lead(false)
	w.changeAndLead()
}

// changeAndLead deletes a queue after an hour without a leader, and leads then. Another queue must not expire.
func (w *world) changeAndLead() {
	t := w.t
	q, other := w.declare("q", protocol.Field{Key: "x-expires", Value: int32(60_000)}), w.declare("other")
	w.propose(declare(q))
	w.propose(declare(other))
	w.publish(0, q.ID, "kept")
	w.onMachine(func(*queue.Set) {})
	w.now.Add(3600_000)
	w.must(w.editor.DeleteQueue(t.Context(), "/", "other", 0, nil))
	w.group.Follow([]topology.QueueChange{{Before: other}})
	w.lead(true)
	w.onMachine(func(s *queue.Set) {
		if counts, _ := s.Counts(queue.ID(q.ID)); counts.Ready != 1 {
			t.Errorf("%d messages are left", counts.Ready)
		}
	})
	if _, there := w.known(other); there {
		t.Error("the change is lost")
	}
}
