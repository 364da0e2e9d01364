package group

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// TestANewLeaderSaysHowManyMessagesWereDropped by a purge or a deletion whose answer was lost with the old one.
func TestANewLeaderSaysHowManyMessagesWereDropped(t *testing.T) {
	for name, command := range map[string]func(queue.ID, uint32) queue.Command{
		"purge":  func(id queue.ID, request uint32) queue.Command { return &queue.Purge{Queue: id, Request: request} },
		"delete": func(id queue.ID, request uint32) queue.Command { return &queue.Delete{Queue: id, Request: request} },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			synctest.Wait() // it leads
			q, empty := w.declare("q"), w.declare("empty")
			w.group.Follow([]topology.QueueChange{{After: q}, {After: empty}})
			w.onMachine(func(*queue.Set) {
				w.inboxes.Guard(openGate{})
				w.host.machine.Lead(false)
			})
			w.publish(1, q.ID, "a")
			w.publish(2, q.ID, "b")
			w.propose(command(queue.ID(q.ID), 1), command(queue.ID(empty.ID), 2))
			w.onMachine(func(*queue.Set) { w.host.machine.Lead(true) })
			w.seq--
			w.propose(command(queue.ID(q.ID), 1), command(queue.ID(empty.ID), 2))
			var counts []uint64
			w.onMachine(func(*queue.Set) {
				for _, e := range w.events {
					if e.Kind == queue.Answer {
						counts = append(counts, e.Ready)
					}
				}
			})
			if !slices.Equal(counts, []uint64{2, 0}) {
				t.Errorf("%s: the answers count %v messages", name, counts)
			}
		})
	}
}

func TestCountsAreForgottenOldestFirst(t *testing.T) {
	var counts answerCounts
	answer := func(request uint32, ready uint64) uint64 {
		effects := []queue.Effect{{Kind: queue.Answer, To: me, Request: request, Outcome: queue.Done, Ready: ready}}
		counts.complete(effects)
		return effects[0].Ready
	}
	const last = 3*countsKept + 1
	for request := range uint32(last) {
		answer(request+1, 7)
	}
	if first, recent := answer(1, 0), answer(last-countsKept+1, 0); first != 0 || recent != 7 {
		t.Errorf("the first count is %d, and a recent one %d", first, recent)
	}
}
