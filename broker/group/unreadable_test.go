package group

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/oplog"
)

// readFaults are the ways in which a read fails although the message still exists.
var readFaults = map[string]func(*host) error{
	"no file can be opened":   func(*host) error { return syscall.EMFILE },
	"this copy is damaged":    func(h *host) error { h.refuses.Store(true); return oplog.ErrDamaged },
	"the damaged copy closes": func(h *host) error { h.closing.Store(true); return oplog.ErrDamaged },
}

// unreadableMiddle has three messages on the disk in queue 6, and one in queue 7. The second of queue 6 cannot be read.
func unreadableMiddle(t *testing.T, kind queue.Type, fault func(*host) error) *world {
	t.Helper()
	w := newWorld(t)
	config := queue.DefaultConfig()
	w.propose(&queue.Declare{Queue: 7, VHost: "/", Name: "other", Config: config})
	config.Type, config.Durable = kind, true
	w.propose(&queue.Declare{Queue: 6, VHost: "/", Name: "q", Config: config})
	const middle = "the only long one"
	w.publish(0, 6, "a", middle, "c")
	w.publish(0, 7, "x")
	w.host.cold.Store(true)
	w.onMachine(func(*queue.Set) {
		var short uint32
		w.host.fault = func(s oplog.Span) error {
			if short == 0 || s.Length == short {
				short = s.Length
				return nil
			}
			return fault(w.host)
		}
	})
	return w
}

// TestNoDeliveryOvertakesOneThatCanStillBeRead: a session asks the next leader only for what follows its last delivery.
func TestNoDeliveryOvertakesOneThatCanStillBeRead(t *testing.T) {
	for name, fault := range readFaults {
		for _, kind := range []queue.Type{queue.Classic, queue.Quorum, queue.Stream} {
			for _, noAck := range []bool{false, true} {
				t.Run(fmt.Sprint(name, ", type ", kind, ", no-ack ", noAck), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						w := unreadableMiddle(t, kind, fault)
						w.propose(
							&queue.Attach{Queue: 6, Consumer: 1, Channel: 1, Window: 1 << 20, NoAck: noAck, From: queue.StreamOffset{Kind: queue.OffsetFirst}},
							&queue.Attach{Queue: 7, Consumer: 2, Channel: 1, Window: 1 << 20},
						)
						time.Sleep(time.Minute)
						w.want(delivery(1, "a", 1), delivery(1, "x", 2))
						w.onMachine(func(*queue.Set) { w.host.fault = nil })
						time.Sleep(time.Second)
						w.want(delivery(2, "the only long one", 1), delivery(3, "c", 1))
					})
				})
			}
		}
	}
}

// TestAGetWaitsForAMessageThatCanStillBeRead, which its queue has already given out.
func TestAGetWaitsForAMessageThatCanStillBeRead(t *testing.T) {
	for name, fault := range readFaults {
		for _, noAck := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", no-ack ", noAck), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := unreadableMiddle(t, queue.Classic, fault)
					w.propose(&queue.Get{Queue: 6, Consumer: 1, Request: 1, Channel: 1}, &queue.Get{Queue: 6, Consumer: 2, Request: 2, Channel: 1, NoAck: noAck})
					time.Sleep(time.Minute)
					w.want(fmt.Sprintf("%v 1 of a to 1", queue.Got))
					w.onMachine(func(*queue.Set) { w.host.fault = nil })
					time.Sleep(time.Second)
					w.want(fmt.Sprintf("%v 1 of the only long one to 2", queue.Got))
				})
			})
		}
	}
}

// TestMessagesBeforeAHoleKeepTheirOffsets, although they are read one by one.
func TestMessagesBeforeAHoleKeepTheirOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		config := queue.DefaultConfig()
		config.Type, config.Durable = queue.Stream, true
		w.propose(&queue.Declare{Queue: 6, VHost: "/", Name: "q", Config: config})
		w.publish(0, 6, "a", "b", "c")
		w.host.cold.Store(true)
		w.onMachine(func(s *queue.Set) {
			list, _ := s.Look(6, runs.Place{}, 1)
			w.host.hole.Store(list[0].Offset + 2*list[0].Stride)
		})
		w.propose(&queue.Attach{Queue: 6, Consumer: 1, Channel: 1, Window: 1 << 20, From: queue.StreamOffset{Kind: queue.OffsetFirst}})
		synctest.Wait()
		for i := range w.events {
			if e := &w.events[i]; e.Kind == queue.Deliver && e.Ready != e.Number-1 {
				t.Errorf("delivery %d has offset %d", e.Number, e.Ready)
			}
		}
		w.want(delivery(1, "a", 1), delivery(2, "b", 1), fmt.Sprintf("kind %v of consumer 1", queue.Cancelled))
	})
}
