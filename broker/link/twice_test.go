package link

import (
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// ready is how many messages a queue has, as a member has it.
func (w *world) ready(node uint64, id queue.ID) uint64 {
	w.t.Helper()
	said := make(chan queue.Counts, 1)
	w.must(w.groups[node].Ask(func(s *queue.Set) { c, _ := s.Counts(id); said <- c }))
	return (<-said).Ready
}

// unheard lets a session publish its first message, and the leader apply that and commit what else is proposed; nothing of
// what the leader says arrives. It gives how many messages there are then.
func (w *world) unheard(s *session, id queue.ID, then func()) (messages uint64) {
	w.t.Helper()
	first := w.session(s.key.Node, 900) // the route is attached, and never waits
	first.publish(id, 1, 1)
	first.until("a confirm", func() bool { return len(first.confirmed) == 1 })
	w.log.hold(true)
	s.publish(id, 1, 1)
	then()
	first.publish(id, 2, 2)
	w.log.until("everything to be proposed", func() bool {
		n := len(w.log.waiting)
		return n > 0 && w.log.waiting[n-1].From.Session == first.key.Session
	})
	w.network.silence(1, s.key.Node, true)
	w.log.hold(false)
	w.log.until("everything to be committed", func() bool { return len(w.log.waiting) == 0 })
	w.log.lead(2, 0)
	messages = w.ready(2, id)
	w.network.silence(1, s.key.Node, false)
	w.network.cut(1, s.key.Node)
	w.eventually("another attachment", func() bool {
		now := w.links[s.key.Node].known(1).status()
		return now.Ready && now.Leader == 2
	})
	return messages
}

// TestTheEndOfASessionComesLast: a session ends while the first thing it has published is not answered. The group forgets the
// session, and must not take what comes again, because the answer was lost, for something new.
func TestTheEndOfASessionComesLast(t *testing.T) {
	w := newWorld(t)
	id := w.declare("q")
	publisher, consumer := w.session(4, 101), w.session(4, 100)
	there := w.unheard(publisher, id, func() { consumer.do(&queue.Down{Node: 4, First: 100, Last: 101, Request: 1}) })
	if consumer.answer(1) != queue.Done {
		t.Errorf("%v", consumer.answers)
	}
	other := w.session(4, 300)
	other.publish(id, 1, 1)
	other.until("a confirm", func() bool { return len(other.confirmed) == 1 })
	if n := w.ready(2, id); there != 3 || n != 4 {
		t.Errorf("there are %d messages, there were %d, and one was published", n, there)
	}
}

// TestTheFirstBatchOfASessionThatIsTakenForGone may have been applied before the group forgot the node's sessions: it is not
// handed in again. The session ends, as all do that the group does not know.
func TestTheFirstBatchOfASessionThatIsTakenForGone(t *testing.T) {
	w := newWorld(t)
	ended := make(chan queue.SessionKey, 8)
	w.ended = func(key queue.SessionKey) { ended <- key }
	id := w.declare("q")
	s := w.session(4, 100)
	there := w.unheard(s, id, func() {
		var b queue.Batch
		b.Add(&queue.Down{Node: 4, Last: queue.Everything, Lost: true})
		w.log.until("the message to be proposed", func() bool {
			n := len(w.log.waiting)
			return n > 0 && w.log.waiting[n-1].From.Session == 100
		})
		w.must(w.groups[1].Propose(oplog.Batch{Data: b.Bytes()}))
	})
	for gone := map[uint64]bool{}; !gone[100] || !gone[900]; {
		select {
		case key := <-ended:
			gone[key.Session] = true
		case <-time.After(patience):
			t.Fatalf("ended: %v", gone)
		}
	}
	w.last(s)
	fresh := w.session(4, 300)
	fresh.publish(id, 1, 1)
	fresh.until("a confirm", func() bool { return len(fresh.confirmed) == 1 })
	w.log.lead(3, 0)
	fresh.publish(id, 2, 2)
	fresh.until("another confirm", func() bool { return len(fresh.confirmed) == 2 })
	if n := w.ready(3, id); there != 2 || n != 4 {
		t.Errorf("there are %d messages, there were %d, and two were published", n, there)
	}
}

// TestASessionThatIsRenewed goes on where the group has forgotten it: what a node says about itself has no connection that could end.
func TestASessionThatIsRenewed(t *testing.T) {
	w := newWorld(t)
	renewed := make(chan struct{}, 8)
	w.ended = func(key queue.SessionKey) {
		w.links[key.Node].Renew(key)
		renewed <- struct{}{}
	}
	id := w.declare("q")
	s := w.session(4, 100)
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 && s.applied == 1 })
	w.bury(4)
	select {
	case <-renewed:
	case <-time.After(patience):
		t.Fatal("the session is not forgotten")
	}
	s.publish(id, 2, 2)
	s.publish(id, 3, 3)
	s.until("what comes later to be applied", func() bool { return len(s.confirmed) == 3 && s.applied == 3 })
	if n := w.ready(1, id); n != 3 {
		t.Errorf("there are %d messages of 3", n)
	}
}

// last lets a session that the group has forgotten hand in what sessions do at their end. It is answered, and keeps the way to the
// group from nobody else: the numbers of its batches go on, and the group would wait for those before.
func (w *world) last(s *session) {
	w.t.Helper()
	s.publish(0, 9, 9)
	s.do(&queue.Delete{Queue: 1, IfEmpty: true, Request: 6})
	if outcome := s.answer(6); outcome != queue.Unavailable {
		w.t.Errorf("a queue is deleted if it is empty, and nobody was asked: %v", outcome)
	}
	s.do(&queue.Down{Node: s.key.Node, First: s.key.Session, Last: s.key.Session, Request: 7})
	s.until("its end", func() bool { return len(s.answers[7]) == 1 })
	w.inboxes[s.key.Node].Remove(s.key.Session)
}

// attachAtOnce commits the entry by which a leader verifies that it leads, ahead of what is held. A leader of the first release waits for none.
func (w *world) attachAtOnce() {
	w.t.Helper()
	w.log.until("the leader to be asked", func() bool {
		at := slices.IndexFunc(w.log.waiting, func(b oplog.Batch) bool { return b.From.Node == 0 && b.From.Session != 0 })
		if at >= 0 {
			w.log.waiting = slices.Concat(w.log.waiting[at:at+1], w.log.waiting[:at], w.log.waiting[at+1:])
			w.log.commitSome(1)
		}
		return at >= 0
	})
}

// proposed waits until a batch of a session has been proposed so many times, and is not committed.
func (w *world) proposed(s *session, seq uint64, times int) {
	w.t.Helper()
	w.log.until("the batch to be proposed", func() bool {
		n := 0
		for i := range w.log.waiting {
			if from := w.log.waiting[i].From; from.Session == s.key.Session && from.Seq == seq {
				n++
			}
		}
		return n == times
	})
}

// TestABatchThatOneLeaderIsGivenTwiceIsAnsweredOnce: the way to the leader breaks before the batch is committed, so that it
// comes again, and both copies are applied. A session that counts the answers of several groups must not count two of one.
func TestABatchThatOneLeaderIsGivenTwiceIsAnsweredOnce(t *testing.T) {
	w := newWorld(t)
	id := w.declare("q")
	s := w.session(4, 100)
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return s.confirmed[1] == 1 })
	w.log.hold(true)
	s.publish(id, 2, 2)
	w.proposed(s, 2, 1)
	w.network.cut(1, 4)
	w.attachAtOnce()
	w.proposed(s, 2, 2)
	w.log.hold(false)
	s.until("a confirm", func() bool { return s.confirmed[2] > 0 })
	s.publish(id, 3, 3)
	s.until("a confirm", func() bool { return s.confirmed[3] > 0 })
	if n := w.ready(1, id); n != 3 || s.confirmed[2] != 1 {
		t.Errorf("there are %d messages of 3; the second was confirmed %d times", n, s.confirmed[2])
	}
}

// TestAConsumerWhoseStartWasNotHeard gets what was sent to it, from a new leader on its own node or on another.
func TestAConsumerWhoseStartWasNotHeard(t *testing.T) {
	for _, node := range []uint64{2, 4} {
		w := newWorld(t)
		id := w.declare("q")
		s := w.session(node, 100)
		ready := w.unheard(s, id, func() { s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window}) })
		s.publish(id, 2, 2)
		var got []string
		s.until("four messages", func() bool { got = s.got; return len(got) >= 4 })
		if ready != 0 || len(got) != 4 {
			t.Errorf("node %d: %d messages were left to the new leader; the consumer has %q", node, ready, got)
		}
	}
}

// resubmitted waits until a node is attached and the leader has handled the batches that it sent then, or until its request has timed out.
func (w *world) resubmitted(node, leader uint64) {
	w.t.Helper()
	route, arrived := w.links[node].known(1).route, make(chan struct{})
	epoch := route.status().Epoch
	w.eventually("an attachment", func() bool { now := route.status(); return now.Ready || now.Epoch != epoch })
	route.rest()
	port{w.network, node}.After(leader, func() { close(arrived) })
	<-arrived
	w.links[leader].known(1).host.rest()
}

// TestAFirstBatchIsNotAppliedAgainBehindTheEndOfItsNode: the leader takes a node for dead while that attaches again. The machine forgets the
// session, and would take its first batch for that of a new one.
func TestAFirstBatchIsNotAppliedAgainBehindTheEndOfItsNode(t *testing.T) {
	for _, when := range []string{"while it asks", "once it is attached"} {
		t.Run(when, func(t *testing.T) {
			w := newWorld(t)
			w.ended = func(queue.SessionKey) {}
			id := w.declare("q")
			first := w.session(4, 900)
			first.publish(id, 1, 1)
			first.until("a confirm", func() bool { return len(first.confirmed) == 1 })
			w.log.hold(true)
			s := w.session(4, 100)
			s.publish(id, 1, 1)
			w.proposed(s, 1, 1)
			w.network.cut(1, 4)
			w.asked(1)
			if when == "while it asks" {
				w.bury(4)
				w.attachAtOnce()
			} else {
				w.network.line(1, 4).hold(true)
				w.attachAtOnce()
				w.ready(1, id) // the leader has answered
				w.bury(4)
				w.network.line(1, 4).hold(false)
			}
			w.resubmitted(4, 1)
			w.log.hold(false)
			s.until("an outcome", func() bool { return len(s.confirmed) == 1 || s.forgotten })
			if n := w.ready(1, id); n != 2 {
				t.Errorf("there are %d messages, and 2 were published", n)
			}
		})
	}
}

// TestWhatPrecedesTheEndOfANodeIsConfirmed: the node is taken for dead, but still attached.
func TestWhatPrecedesTheEndOfANodeIsConfirmed(t *testing.T) {
	w := newWorld(t)
	w.ended = func(queue.SessionKey) {}
	id := w.declare("q")
	s := w.session(4, 100)
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 })
	w.log.hold(true)
	s.publish(id, 2, 2)
	w.proposed(s, 2, 1)
	w.bury(4)
	w.log.hold(false)
	confirmed := 0
	s.until("its end", func() bool { confirmed = len(s.confirmed); return s.forgotten })
	if confirmed != 2 {
		t.Errorf("%d messages of 2 are confirmed", confirmed)
	}
}
