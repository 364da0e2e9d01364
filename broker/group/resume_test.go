package group

import (
	"fmt"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// unfinished is an upgrade that is not finalised.
type unfinished struct{ format.Done }

// Format implements format.Upgrade.
func (unfinished) Format() format.Version { return format.V2 }

// formatNow is that of the machine.
func (w *world) formatNow() (now format.Version) {
	w.onMachine(func(s *queue.Set) { now = s.Format() })
	return now
}

// readers is a stream with two readers. Retention has dropped by now most of what was published, also what the first has in its hands.
func readers(t *testing.T, count int, change ...func(*Hooks)) *world {
	t.Helper()
	w := newWorld(t, change...)
	for to := w.group.hooks.Upgrade.Format(); w.formatNow() != to; { // it goes over in the first entry
	}
	config := queue.DefaultConfig()
	config.Type, config.Durable, config.MaxLengthBytes, config.SegmentBytes = queue.Stream, true, 4000, 1000
	w.propose(
		&queue.Declare{Queue: 7, VHost: "/", Name: "events", Config: config},
		&queue.Attach{Queue: 7, Consumer: 1, Request: 1, Channel: 1, Window: 1 << 20, Prefetch: 10},
		&queue.Attach{Queue: 7, Consumer: 2, Request: 2, Channel: 1, Window: 1 << 20, NoAck: true},
	)
	for i := range count {
		w.publish(0, 7, fmt.Sprintf("%0100d", i))
	}
	w.said()
	return w
}

// TestWhatAReaderHoldsOutlivesRetention: it is there when it is asked for again, as after a change of leader, with its offsets.
func TestWhatAReaderHoldsOutlivesRetention(t *testing.T) {
	w := readers(t, 300)
	w.must(w.group.Resume([]ResumingSession{{Key: me, Seen: []queue.Seen{{Consumer: 1, Number: 2}}}}, func([]uint64) bool { return true }))
	next := uint64(2)
	for rounds := 0; next < 10 && rounds < 1000; rounds++ {
		w.onMachine(func(*queue.Set) {}) // a little is read in each round
		w.mu.Lock()
		for i := range w.events {
			if e := &w.events[i]; e.Kind == queue.Deliver && e.Consumer == 1 {
				if e.Number != next+1 || e.Ready != next {
					t.Errorf("delivery %d is of offset %d", e.Number, e.Ready)
				}
				next += uint64(e.Count)
			}
		}
		w.events = nil
		w.mu.Unlock()
	}
	if next != 10 {
		t.Errorf("%d messages came again of 8", next-2)
	}
	w.propose(&queue.Settle{Consumer: 1, From: 1, To: 10})
	w.onMachine(func(s *queue.Set) {
		if c, _ := s.Counts(7); c.Unacked == 0 {
			t.Error("nothing comes behind what was settled")
		}
	})
}

// TestAReaderOfWhatRetentionHasDropped is cancelled when it asks for it again, until the upgrade is finalised. Others read on.
func TestAReaderOfWhatRetentionHasDropped(t *testing.T) {
	const count = 300
	w := readers(t, count, func(h *Hooks) { h.Upgrade = unfinished{} })
	w.must(w.group.Resume([]ResumingSession{{Key: me, Seen: []queue.Seen{{Consumer: 1, Number: 2}, {Consumer: 2, Number: count}}}}, func([]uint64) bool { return true }))
	w.want(fmt.Sprintf("kind %v of consumer 1", queue.Resumed), fmt.Sprintf("kind %v of consumer 1", queue.Cancelled), fmt.Sprintf("kind %v of consumer 2", queue.Resumed))
	w.propose(&queue.Detach{Consumer: 1}) // as a session does
	w.publish(0, 7, "more")
	w.want(fmt.Sprintf("%v %d of more to 2", queue.Deliver, count+1))
	w.must(w.group.Resume([]ResumingSession{{Key: me, Seen: []queue.Seen{{Consumer: 2, Number: count + 1}}}}, func([]uint64) bool { return true }))
	w.want(fmt.Sprintf("kind %v of consumer 2", queue.Resumed))
}

// TestWhatCannotBeRead ends a delivery, and not the group: who asks for a message hears so, and so does who would miss one of a stream.
func TestWhatCannotBeRead(t *testing.T) {
	w := newWorld(t)
	config := queue.DefaultConfig()
	w.propose(&queue.Declare{Queue: 6, VHost: "/", Name: "q", Config: config})
	config.Type, config.Durable = queue.Stream, true
	w.propose(&queue.Declare{Queue: 7, VHost: "/", Name: "events", Config: config})
	for _, id := range []uint64{6, 7} {
		w.publish(0, id, "lost")
	}
	w.want() // they are applied
	w.host.cold.Store(true)
	w.host.lost.Store(true)
	w.propose(&queue.Get{Queue: 6, Consumer: 1, Request: 1, Channel: 1})
	w.onMachine(func(*queue.Set) {}) // behind this it is read
	w.want("answer to 1")
	w.propose(&queue.Attach{Queue: 7, Consumer: 2, Request: 2, Channel: 1, Window: 1 << 20, Prefetch: 10, From: queue.StreamOffset{Kind: queue.OffsetFirst}})
	w.onMachine(func(*queue.Set) {}) // behind this it is read
	w.want("answer to 2", fmt.Sprintf("kind %v of consumer 2", queue.Cancelled))
	w.host.lost.Store(false)
	w.publish(0, 6, "more")
	w.propose(&queue.Get{Queue: 6, Consumer: 3, Request: 3, Channel: 1})
	w.onMachine(func(*queue.Set) {}) // behind this it is read
	w.want(fmt.Sprintf("%v 1 of more to 3", queue.Got))
}

// TestAConsumerGoesOnBehindWhatIsDamaged, also if it may have only one message in its hands.
func TestAConsumerGoesOnBehindWhatIsDamaged(t *testing.T) {
	w := newWorld(t)
	w.propose(&queue.Declare{Queue: 6, VHost: "/", Name: "q", Config: queue.DefaultConfig()})
	w.publish(0, 6, "damaged")
	w.want() // it is applied
	w.host.cold.Store(true)
	w.host.lost.Store(true)
	w.propose(&queue.Attach{Queue: 6, Consumer: 1, Request: 1, Channel: 1, Window: 1 << 20, Prefetch: 1})
	w.onMachine(func(*queue.Set) {}) // behind this it is read
	w.want("answer to 1")
	w.host.lost.Store(false)
	w.publish(0, 6, "more")
	w.onMachine(func(*queue.Set) {})
	w.want(fmt.Sprintf("%v 2 of more to 1", queue.Deliver))
	w.onMachine(func(s *queue.Set) {
		if c, _ := s.Counts(6); c.Ready != 0 || c.Unacked != 1 {
			t.Errorf("%+v", c)
		}
	})
}

// TestAFailedReadDropsNothing unless the message is damaged.
func TestAFailedReadDropsNothing(t *testing.T) {
	w := newWorld(t)
	w.propose(&queue.Declare{Queue: 6, VHost: "/", Name: "q", Config: queue.DefaultConfig()})
	w.publish(0, 6, "whole")
	w.want() // it is applied
	w.host.cold.Store(true)
	w.host.failing.Store(true)
	w.propose(&queue.Attach{Queue: 6, Consumer: 1, Request: 1, Channel: 1, Window: 1 << 20})
	w.onMachine(func(*queue.Set) {}) // behind this it is read
	w.want("answer to 1")
	w.onMachine(func(s *queue.Set) {
		if c, _ := s.Counts(6); c.Ready+c.Unacked != 1 {
			t.Errorf("%+v", c)
		}
	})
}

// TestAMessageThatWasPackedAwayCostsNoOther, though its neighbours are read together with it.
func TestAMessageThatWasPackedAwayCostsNoOther(t *testing.T) {
	w := newWorld(t)
	w.propose(&queue.Declare{Queue: 6, VHost: "/", Name: "q", Config: queue.DefaultConfig()})
	w.publish(0, 6, "a", "b", "c")
	w.host.cold.Store(true)
	var readable []bool
	w.onMachine(func(s *queue.Set) {
		v := w.group.Look(s, 6, runs.Place{}, 10)
		w.host.hole.Store(v.List[0].Offset + v.List[0].Stride)
		v.aside = func(at oplog.Span) ([]byte, int64, error) {
			data, err := w.group.Read(at)
			return data, 0, err
		}
		v.Each(func(_ *queue.Stretch, _ []byte, _ int64, failed error) bool {
			readable = append(readable, failed == nil)
			return true
		})
	})
	if fmt.Sprint(readable) != "[true false true]" {
		t.Errorf("a browser can read: %v", readable)
	}
	w.propose(&queue.Attach{Queue: 6, Consumer: 1, Request: 1, Channel: 1, Window: 1 << 20})
	w.onMachine(func(*queue.Set) {}) // behind this they are read
	w.want("answer to 1", fmt.Sprintf("%v 1 of a to 1", queue.Deliver), fmt.Sprintf("%v 3 of c to 1", queue.Deliver))
}

// TestWhatIsDamagedTakesNoRoom of a consumer, which would get nothing more once its window was full of that.
func TestWhatIsDamagedTakesNoRoom(t *testing.T) {
	for _, noAck := range []bool{false, true} {
		w := newWorld(t)
		w.propose(&queue.Declare{Queue: 6, VHost: "/", Name: "q", Config: queue.DefaultConfig()})
		w.publish(0, 6, "damaged")
		w.want() // it is applied
		w.host.cold.Store(true)
		w.host.lost.Store(true)
		w.propose(&queue.Attach{Queue: 6, Consumer: 1, Request: 1, Channel: 1, Window: 1, NoAck: noAck})
		w.onMachine(func(*queue.Set) {}) // behind this it is read
		w.want("answer to 1")
		w.host.lost.Store(false)
		w.publish(0, 6, "more")
		w.onMachine(func(*queue.Set) {})
		w.want(fmt.Sprintf("%v 2 of more to 1", queue.Deliver))
	}
}

// TestADeposedLeaderAttachesNobody, though it still applies what was committed before. Sessions would end, and their consumers hold messages for ever.
func TestADeposedLeaderAttachesNobody(t *testing.T) {
	w := newWorld(t)
	attached := make(chan bool, 2)
	attach := func(deposed bool) {
		w.host.deposed.Store(deposed)
		w.must(w.group.Attach([]ResumingSession{{Key: me}}, func([]uint64) bool { attached <- deposed; return true }))
		w.onMachine(func(*queue.Set) {})
		w.host.deposed.Store(false)
	}
	attach(false)
	<-attached
	attach(true)
	w.propose(&queue.Credit{})
	w.onMachine(func(*queue.Set) { w.host.machine.Lead(false); w.host.machine.Lead(true) })
	if attach(false); <-attached {
		t.Error("a member that does not lead has told a session how far it has come")
	}
}

// TestResumingOneConsumerLeavesTheOthersAlone: a consumer whose basic.consume was handed in twice asks by itself for what it lacks. What
// other consumers of its connection wait for, and the answer to a basic.get, come all the same.
func TestResumingOneConsumerLeavesTheOthersAlone(t *testing.T) {
	w := newWorld(t)
	for id := range queue.ID(3) {
		w.propose(&queue.Declare{Queue: 1 + id, VHost: "/", Name: fmt.Sprint(id), Config: queue.DefaultConfig()})
	}
	w.attach(1, 1, false)
	w.attach(2, 2, false)
	w.fill(true)
	for id, body := range []string{"a", "b", "c"} {
		w.publish(0, 1+uint64(id), body)
	}
	w.propose(&queue.Get{Queue: 3, Consumer: 3, Request: 3, Channel: 1})
	w.want()
	w.must(w.group.Resume([]ResumingSession{{Key: me, Seen: []queue.Seen{{Consumer: 2}}}}, func([]uint64) bool { return true }))
	w.want(fmt.Sprintf("kind %v of consumer 2", queue.Resumed))
	w.fill(false)
	var got []string
	for range 10 { // a little is read in each round
		got = append(got, w.said()...)
	}
	if want := []string{delivery(1, "a", 1), delivery(1, "b", 2), fmt.Sprintf("%v 1 of c to 3", queue.Got)}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestTwoResumptionsBehindAnAnswerThatWaits: only the last is said. Each sets the consumer back, which would be given its messages twice.
func TestTwoResumptionsBehindAnAnswerThatWaits(t *testing.T) {
	w := newWorld(t)
	q := w.declareAs(topology.QueueDeclaration{VHost: "/", Name: "q", AutoDelete: true})
	busy := w.declare("busy")
	w.group.Follow([]topology.QueueChange{{After: q}, {After: busy}})
	w.attach(1, q.ID, false)
	w.attach(2, busy.ID, false)
	w.propose(&queue.Detach{Consumer: 1, Request: 3})
	w.publish(0, busy.ID, "a")
	w.want()
	for range 2 {
		w.must(w.group.Resume([]ResumingSession{{Key: me, Seen: []queue.Seen{{Consumer: 2}}}}, func([]uint64) bool { return true }))
	}
	w.want()
	(<-w.gone)()
	w.want("answer to 3", fmt.Sprintf("kind %v of consumer 2", queue.Resumed), delivery(1, "a", 2))
	w.propose(&queue.Settle{Consumer: 2, From: 1, To: 1})
	if pinned := w.pinned(); pinned != 0 {
		t.Errorf("%d bytes are pinned", pinned)
	}
}
