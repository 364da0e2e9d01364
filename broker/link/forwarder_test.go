package link

import (
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// forwarder is somebody on a node who sends letters of an outbox to the group.
func (w *world) forwarder(node uint64) *session {
	w.t.Helper()
	s := w.session(node, 1000+node)
	s.key = w.inboxes[node].AddForwarder(s)
	return s
}

// send sends letters first..last of the outbox.
func (s *session) send(to queue.ID, first, last uint64) {
	s.w.t.Helper()
	var b queue.Batch
	for n := first; n <= last; n++ {
		m := message.Message{Priority: message.NoPriority, Flags: message.FlagLetter, RoutingKey: []byte("k"), Body: []byte("a letter")}
		m.Letter = message.Letter{Source: 77, Number: n}
		b.Publish(0, n, []queue.ID{to}, &m)
	}
	s.seq++
	s.w.must(s.hand.Propose(oplog.Batch{From: oplog.Origin{Node: s.key.Node, Session: s.key.Session, Seq: s.seq}, Data: b.Bytes()}))
}

// TestAForwarderThatHasMoved: an outbox was led on one node, which has sent a letter and not heard of it, and is led on another
// now. Whatever the first one hands in again, the second hears the answers to what it sends.
func TestAForwarderThatHasMoved(t *testing.T) {
	for _, nodes := range [][2]uint64{{4, 3}, {4, 1}, {1, 4}} {
		w := newWorld(t)
		id := w.declare("q")
		old, now := w.forwarder(nodes[0]), w.forwarder(nodes[1])
		old.send(id, 1, 1)
		old.until("a confirm", func() bool { return old.confirmed[1] == 1 })
		now.send(id, 1, 1)
		now.until("a confirm of what is there", func() bool { return now.confirmed[1] == 1 })
		w.log.hold(true)
		now.send(id, 2, 2)
		w.proposed(now, 2, 1)
		old.send(id, 2, 2) // it was frozen, and does not know that it leads no more
		w.proposed(old, 2, 1)
		w.log.hold(false)
		now.until("a confirm behind what the other one has sent", func() bool { return now.confirmed[2] == 1 })
		w.inboxes[nodes[0]].RemoveFor(old.key, old)
		w.log.lead(2, 0)
		now.send(id, 3, 3)
		now.until("a confirm of another leader", func() bool { return now.confirmed[3] == 1 })
		if n := w.ready(2, id); n != 3 {
			t.Errorf("there are %d messages of 3", n)
		}
	}
}
