package group

import (
	"context"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// followVHosts tells the group of changes as a broker does.
func (w *world) followVHosts() {
	w.editor.Listen(func(c topology.Change) {
		w.group.Follow(c.Queues)
		if len(c.VHosts) > 0 {
			w.group.DropLetters(c)
		}
	})
}

// leaveLetter deletes a queue whose dead letter has not been forwarded.
func (w *world) leaveLetter() *topology.Queue {
	w.t.Helper()
	q := w.declare("q", protocol.Field{Key: "x-dead-letter-exchange", Value: "x"}, protocol.Field{Key: "x-max-length", Value: int32(1)})
	w.publish(1, q.ID, "dies", "stays")
	w.must(w.editor.DeleteQueue(context.Background(), "/", "q", 0, nil))
	if !w.hasLetters(q) {
		w.t.Fatal("no letter waits")
	}
	return q
}

// hasLetters tells whether a queue that has ended is still there, once all that follows from what was proposed is applied.
func (w *world) hasLetters(q *topology.Queue) (has bool) {
	for range 4 {
		w.onMachine(func(s *queue.Set) { _, has = s.Origin(queue.ID(q.ID)) })
	}
	return has
}

// followAnotherLeader ends this member's leadership. What it proposes for changes of the metadata stands in for the next leader's entries.
func (w *world) followAnotherLeader() {
	w.lead(false)
	w.group.following.Lock()
	defer w.group.following.Unlock()
	w.group.reconciled = true
}

func (w *world) renewVHost() {
	w.t.Helper()
	_, err := w.editor.DeleteVHost(context.Background(), "/")
	w.must(err)
	_, err = w.editor.PutVHost(context.Background(), "/", nil)
	w.must(err)
}

// TestANewLeaderDropsTheLettersOfTheVHostThatWent, and not those of the one that has its name since.
func TestANewLeaderDropsTheLettersOfTheVHostThatWent(t *testing.T) {
	w := newWorld(t)
	w.followVHosts()
	old := w.leaveLetter()
	w.followAnotherLeader()
	w.renewVHost()
	young := w.leaveLetter()
	w.onMachine(func(*queue.Set) { w.host.machine.Lead(true) })
	if w.hasLetters(old) {
		t.Error("the letter of the vhost that is gone would arrive in the new one")
	}
	if !w.hasLetters(young) {
		t.Error("the letter of the new vhost is lost")
	}
}

// TestAFollowerKeepsNothingOfVHostsThatWent, however long it does not lead.
func TestAFollowerKeepsNothingOfVHostsThatWent(t *testing.T) {
	w := newWorld(t)
	w.followVHosts()
	w.followAnotherLeader()
	for range 10 {
		w.declare("q")
		w.renewVHost()
	}
	w.onMachine(func(*queue.Set) {
		if kept := len(w.group.asking) + len(w.group.vhostless); kept > 1 {
			t.Errorf("it keeps %d things", kept)
		}
	})
}
