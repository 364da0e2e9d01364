package link

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
)

// TestAGroupDiesWithItsNode: what sessions elsewhere wait for is answered, and so is what they hand in later; their consumers
// hear that their queues are gone. When the node is there again, in the same life or in another, they can use what is there.
func TestAGroupDiesWithItsNode(t *testing.T) {
	for name, life := range map[string]uint64{"the same life": 7, "another life": 8} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, func(env *Env) { env.Owner = func(uint64) uint64 { return 1 } })
			id := w.declare("q")
			l := w.links[4]
			l.Lives(map[uint64]uint64{1: 7, 2: 1, 4: 1})
			s := w.session(4, 100)
			s.publish(id, 1, 5)
			s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
			s.until("what was there", func() bool { return len(s.confirmed) == 5 && len(s.got) == 5 && s.applied == 2 })
			l.Lives(map[uint64]uint64{2: 1, 4: 1})
			s.until("the consumer's end", func() bool { return len(s.told) == 1 })
			s.publish(id, 6, 9)
			s.do(&queue.Get{Queue: id, Consumer: 2, Request: 2}, &queue.Attach{Queue: id, Consumer: 3, Request: 3})
			s.do(&queue.Down{Node: 4, First: 100, Last: 100, Request: 4})
			s.until("answers", func() bool { return len(s.confirmed) == 9 && len(s.answers[4]) == 1 && s.applied == 5 })
			if s.refused != 4 || !slices.Equal(s.answers[2], []queue.Outcome{queue.NoQueue}) || !slices.Equal(s.answers[3], []queue.Outcome{queue.NoQueue}) {
				t.Errorf("%d refused, answers %v", s.refused, s.answers)
			}
			l.Lives(map[uint64]uint64{1: life, 2: 1, 4: 1})
			s.publish(id, 10, 12)
			s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 5, Channel: 1, Window: window})
			s.until("what is there now", func() bool { return len(s.confirmed) == 12 && len(s.got) == 13 && s.applied == 7 })
			if s.refused != 4 || len(s.told) != 1 {
				t.Errorf("%d refused, told %q", s.refused, s.told)
			}
		})
	}
}

// TestANodeThatIsBackBeforeAnybodySawItGo begins with nothing: what sessions elsewhere had there is gone, and they live on.
func TestANodeThatIsBackBeforeAnybodySawItGo(t *testing.T) {
	w := newWorld(t, func(env *Env) { env.Owner = func(uint64) uint64 { return 1 } })
	id := w.declare("q")
	s := w.session(4, 100)
	s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 && s.applied == 2 })
	other := w.session(1, 200)
	other.do(&queue.Down{Node: 4, First: 100, Last: 100, Request: 1})
	other.until("an answer", func() bool { return len(other.answers[1]) == 1 })
	w.network.cut(1, 4)
	s.until("the consumer's end", func() bool { return len(s.told) == 1 })
	s.publish(id, 2, 2)
	s.until("another confirm", func() bool { return len(s.confirmed) == 2 && s.applied == 3 })
}

// TestRoutesToReplacedNodesDoNotPileUp: every stateless frontend is a new node, with transient groups of its own.
func TestRoutesToReplacedNodesDoNotPileUp(t *testing.T) {
	w := newWorld(t, func(env *Env) { env.Owner = func(id uint64) uint64 { return id } })
	l := w.links[4]
	for node := uint64(10); node < 30; node++ {
		l.Lives(map[uint64]uint64{1: 1, 4: 1, node: 1})
		l.Lives(map[uint64]uint64{1: 1, 4: 1})
		s := w.session(4, 100)
		s.hand = l.way(node).route
		s.publish(1, 1, 1)
	}
	if n := len(l.RouteStatuses()); n != 1 {
		t.Errorf("%d routes are reported", n)
	}
	w.inboxes[4].Remove(100)
	l.Lives(map[uint64]uint64{1: 1, 4: 1, 30: 1})
	if n := len(*l.ways.Load()); n != 1 {
		t.Errorf("%d routes are kept", n)
	}
}

// TestANodeIsBackAfterAnotherHasJoined: handles from before reach it, tell how much may be sent now, and no epoch is used twice.
func TestANodeIsBackAfterAnotherHasJoined(t *testing.T) {
	for name, used := range map[string]bool{"a route in use": true, "a dropped route": false} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, func(env *Env) { env.Owner = func(uint64) uint64 { return 1 } })
			id, l := w.declare("q"), w.links[4]
			l.Lives(map[uint64]uint64{1: 1, 4: 1})
			s := w.session(4, 100)
			s.publish(id, 1, 1)
			s.until("a confirm", func() bool { return s.applied == 1 })
			if !used {
				w.inboxes[4].Remove(100)
				s = w.session(4, 101)
			}
			epoch := w.standing(4).Epoch
			l.Lives(map[uint64]uint64{4: 1})
			l.Lives(map[uint64]uint64{2: 1, 4: 1})
			l.Lives(map[uint64]uint64{1: 1, 2: 1, 4: 1})
			s.publish(id, 2, 2)
			s.until("an answer", func() bool { return s.confirmed[2] == 1 })
			if now := w.standing(4).Epoch; s.refused != 0 || now <= epoch {
				t.Errorf("%d refused, epoch %d after %d", s.refused, now, epoch)
			}
			w.leaderless(s)
			w.losePatience()
			if share := s.hand.(dispatch.Handle).Share(); share != dispatch.Unbounded {
				t.Errorf("without a leader the session waits for more than %d octets", share)
			}
		})
	}
}

// TestRefusedNumbersOutliveAForgottenSession: the queue lives on, and the session builds its next batch before it hears of anything.
func TestRefusedNumbersOutliveAForgottenSession(t *testing.T) {
	w := newWorld(t, func(env *Env) { env.Owner = func(uint64) uint64 { return 1 } })
	id, l, s := w.declare("q"), w.links[4], w.session(4, 100)
	send := func(sequence uint64, unsent ...uint64) {
		var b queue.Batch
		for _, n := range unsent {
			var u queue.Unsent
			u.Numbers.Add(n)
			b.Add(&u)
		}
		head := message.Head{Flags: message.FlagProducer, Producer: 7, Sequence: sequence}
		b.Publish(1, s.seq+1, []queue.ID{id}, &message.Message{Head: head, Props: []byte{0, 0}, Body: fmt.Append(nil, sequence)})
		s.propose(&b)
		s.until("an answer", func() bool { return s.applied == s.seq })
	}
	here, gone := map[uint64]uint64{1: 1, 4: 1}, map[uint64]uint64{4: 1}
	l.Lives(here)
	send(1, 2)
	l.Lives(gone)
	l.Lives(here)
	send(3)
	l.Lives(gone)
	send(4)
	l.Lives(here)
	send(6, 5)
	for n := range uint64(7) {
		send(n + 1)
	}
	s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
	s.until("the last message", func() bool { return slices.Contains(s.got, "7") })
	if got := fmt.Sprint(s.got); got != "[1 3 6 2 4 5 7]" {
		t.Errorf("delivered: %s", got)
	}
}

// TestTheAccountOutlivesAForgottenSession: a session names it only once.
func TestTheAccountOutlivesAForgottenSession(t *testing.T) {
	w := newWorld(t, func(env *Env) { env.Owner = func(uint64) uint64 { return 1 } })
	id, l, s := w.declare("q"), w.links[4], w.session(4, 100)
	account := queue.Account{VHost: "/", User: "ann"}
	publish := func(before ...queue.Command) {
		var b queue.Batch
		for _, c := range before {
			b.Add(c)
		}
		b.Publish(1, s.seq+1, []queue.ID{id}, &message.Message{Props: []byte{0, 0}})
		s.propose(&b)
		s.until("an answer", func() bool { return s.applied == s.seq })
	}
	here, gone := map[uint64]uint64{1: 1, 4: 1}, map[uint64]uint64{4: 1}
	l.Lives(here)
	publish(&queue.Meter{On: true}, &queue.Identify{Account: account})
	l.Lives(gone)
	publish() // refused
	l.Lives(here)
	publish()
	publish()
	said := make(chan []queue.HourUsage, 1)
	w.must(w.groups[1].Ask(func(set *queue.Set) { hours, _ := set.Usage(); said <- hours }))
	published := map[queue.Account]int64{}
	for _, hour := range <-said {
		for _, used := range hour.Accounts {
			published[used.Account] += used.Published
		}
	}
	if published[account] != 3 {
		t.Errorf("of 3 messages, these are counted: %v", published)
	}
}

// TestANodeThatTheOwnerTookForGone: the queue lives on with a message whose confirm was lost, so the publisher must not get a nack.
func TestANodeThatTheOwnerTookForGone(t *testing.T) {
	w := newWorld(t, func(env *Env) { env.Owner = func(uint64) uint64 { return 1 } })
	w.ended = func(queue.SessionKey) {}
	id, s, other := w.declare("q"), w.session(4, 100), w.session(1, 200)
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return s.applied == 1 })
	other.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
	w.network.silence(1, 4, true)
	s.publish(id, 2, 2)
	other.until("both messages", func() bool { return len(other.got) == 2 })
	other.do(&queue.Down{Node: 4, Last: queue.Everything, Lost: true, Request: 2})
	other.until("an answer", func() bool { return len(other.answers[2]) == 1 })
	w.network.silence(1, 4, false)
	w.network.cut(1, 4)
	s.until("an answer", func() bool { return s.applied == 2 })
	if s.refused != 0 || !s.forgotten {
		t.Errorf("%d delivered messages are refused; forgotten: %v", s.refused, s.forgotten)
	}
}

// TestAnOwnerThatHasLostItsLease ends the sessions of other nodes. They have missed no answer, and live on.
func TestAnOwnerThatHasLostItsLease(t *testing.T) {
	w := newWorld(t, func(env *Env) { env.Owner = func(uint64) uint64 { return 1 } })
	id, s := w.declare("q"), w.session(4, 100)
	w.links[4].Lost(1) // before the attachment
	s.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
	s.until("an answer", func() bool { return s.applied == 1 })
	w.session(1, 200).do(&queue.Down{Node: 4, Last: queue.Everything, Lost: true})
	s.until("the consumer's end", func() bool { return len(s.told) == 1 })
	s.publish(id, 1, 1)
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 && s.refused == 0 })
}
