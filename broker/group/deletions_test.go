package group

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// unfenced is a member of a cluster with one queue, whose store raises a fence only when the test says so.
type unfenced struct {
	*world
	q       *topology.Queue
	fences  chan func()
	number  uint64
	advance func(time.Duration) // moves the clock of synctest
}

func newUnfenced(t *testing.T, advance func(time.Duration), d topology.QueueDeclaration) *unfenced {
	u := &unfenced{advance: advance, fences: make(chan func(), 10)}
	u.world = newWorld(t, func(h *Hooks) {
		h.Fence = func(done func()) { u.fences <- done }
		h.CaughtUp = func(done func()) { go done() }
	})
	synctest.Wait() // it leads
	u.onMachine(func(*queue.Set) { u.inboxes.Guard(openGate{}) })
	u.editor.Listen(func(c topology.Change) { u.group.Follow(c.Queues) })
	d.VHost, d.Name, d.Durable = "/", "q", true
	u.q = u.declareAs(d)
	synctest.Wait()
	return u
}

func (u *unfenced) deleteAndWait(d time.Duration) {
	u.propose(&queue.Delete{Queue: queue.ID(u.q.ID), Request: 1, IfEmpty: true})
	u.advance(d)
	synctest.Wait()
	u.said()
}

func (u *unfenced) lead(leading bool) {
	u.onMachine(func(*queue.Set) { u.host.machine.Lead(leading) })
	synctest.Wait()
}

func (u *unfenced) fence() {
	(<-u.fences)()
	synctest.Wait()
}

// deleteAheadOfReopening lets the fence come while another deletion is in the log, but not yet applied.
func (u *unfenced) deleteAheadOfReopening() {
	u.onMachine(func(*queue.Set) {
		u.propose(&queue.Delete{Queue: queue.ID(u.q.ID), Request: 1})
		(<-u.fences)()
	})
	synctest.Wait()
	u.said()
}

// replaceMember elects a member that knows only a snapshot of this one.
func (u *unfenced) replaceMember() {
	u.lead(false)
	u.onMachine(func(s *queue.Set) {
		var empty, snapshot bytes.Buffer
		u.must(queue.NewSet(func(uint64, int64) {}).Snapshot(&empty))
		u.must(s.Snapshot(&snapshot))
		u.must(s.Restore(&empty))
		u.group.following.Lock()
		clear(u.group.deletions)
		u.group.following.Unlock()
		u.must(u.host.machine.Restore(&snapshot))
	})
	u.lead(true)
}

// answers checks what a publish is told at once.
func (u *unfenced) answers(kind queue.Kind) {
	u.t.Helper()
	u.number++
	u.publish(u.number, u.q.ID, "a")
	synctest.Wait()
	u.want(fmt.Sprintf("%v %d and 0 more", kind, u.number))
}

// TestADeletedQueueConfirmsNothingBeforeTheFence, of whatever type it is, and whatever happens meanwhile.
func TestADeletedQueueConfirmsNothingBeforeTheFence(t *testing.T) {
	const overdue = deleteTime + fenceTime
	for name, happen := range map[string]func(*unfenced){
		"nothing":                    func(u *unfenced) { u.deleteAndWait(overdue) },
		"elected before the refusal": func(u *unfenced) { u.lead(false); u.deleteAndWait(overdue); u.lead(true) },
		"elected after the refusal":  func(u *unfenced) { u.deleteAndWait(overdue); u.lead(false); u.lead(true) },
		"deleted again while absent": func(u *unfenced) { u.deleteAndWait(deleteTime); u.deleteAndWait(deleteTime); u.fence() },
		"deleted again while full":   func(u *unfenced) { u.deleteAndWait(overdue); u.deleteAndWait(0); u.fence() },
		"a policy": func(u *unfenced) {
			u.deleteAndWait(overdue)
			after, config := *u.q, *u.q.Config
			after.Config, config.MaxLength = &config, 10
			u.group.Follow([]topology.QueueChange{{Before: u.q, After: &after}})
		},
		"learned from a snapshot": func(u *unfenced) {
			var snapshot bytes.Buffer
			u.must(queue.NewSet(func(uint64, int64) {}).Snapshot(&snapshot))
			u.lead(false)
			u.onMachine(func(*queue.Set) { u.must(u.host.machine.Restore(&snapshot)) })
			u.lead(true)
			u.advance(overdue)
		},
		"deleted again just ahead of the reopening": func(u *unfenced) {
			u.deleteAndWait(deleteTime)
			u.deleteAheadOfReopening()
			u.advance(deleteTime)
		},
		"first seen in a snapshot, absent": func(u *unfenced) { u.deleteAndWait(0); u.replaceMember(); u.advance(overdue) },
		"first seen in a snapshot, full": func(u *unfenced) {
			u.deleteAndWait(overdue)
			<-u.fences
			u.replaceMember()
			u.advance(overdue)
		},
	} {
		for _, kind := range []string{"classic", "quorum", "stream"} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					arguments := protocol.Table{{Key: "x-queue-type", Value: kind}}.Raw()
					u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{Arguments: arguments})
					happen(u)
					u.answers(queue.Refuse)
					u.fence()
					u.answers(queue.Confirm)
				})
			})
		}
	}
}

// TestAPublishWaitsBrieflyForTheFence, and is refused if that does not come.
func TestAPublishWaitsBrieflyForTheFence(t *testing.T) {
	for _, kind := range []queue.Kind{queue.Confirm, queue.Refuse} {
		synctest.Test(t, func(t *testing.T) {
			u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{})
			u.deleteAndWait(deleteTime)
			u.publish(1, u.q.ID, "a")
			synctest.Wait()
			u.want()
			if kind == queue.Confirm {
				u.fence()
			}
			synctest.Sleep(fenceTime)
			u.want(fmt.Sprintf("%v 1 and 0 more", kind))
		})
	}
}

// TestADeletionThatTakesEffectIsFinal, and costs a fence only if it is late.
func TestADeletionThatTakesEffectIsFinal(t *testing.T) {
	for fences, after := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{})
			u.deleteAndWait(after)
			u.must(u.editor.DeleteQueue(t.Context(), "/", "q", 0, nil))
			time.Sleep(time.Hour)
			for range fences {
				u.fence()
			}
			if _, back := u.known(u.q); back || len(u.fences) > 0 {
				t.Errorf("after %v: back %v, %d more fences", after, back, len(u.fences))
			}
		})
	}
}

// TestARevivedQueueIsDoomedUntilTheFence, whether this leader has given up its removal or an earlier one has tried it.
func TestARevivedQueueIsDoomedUntilTheFence(t *testing.T) {
	for _, leading := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{AutoDelete: true})
			u.lead(leading)
			if u.endAndRevive(u.q, leading); leading {
				u.group.Stays(queue.ID(u.q.ID))
			} else {
				u.lead(true)
			}
			time.Sleep(time.Hour)
			before := u.counts(u.q)
			u.fence()
			if after := u.counts(u.q); !before.Doomed || after.Doomed {
				t.Errorf("leading %v: %+v before the fence, %+v after it", leading, before, after)
			}
		})
	}
}

// limit gives the queue a policy that drops messages beyond a length.
func (u *unfenced) limit(length int) {
	u.t.Helper()
	wish := topology.PolicyWish{Pattern: "q", Definition: map[string]any{"max-length": json.Number(fmt.Sprint(length))}}
	_, err := u.editor.PutPolicy(u.t.Context(), "/", "p", false, wish)
	u.must(err)
	synctest.Wait()
}

// TestARaisedLimitHoldsAtOnce on a new leader that has only seen something like an open deletion.
func TestARaisedLimitHoldsAtOnce(t *testing.T) {
	for name, happen := range map[string]func(*unfenced){
		"a snapshot brings a limit of 0": func(u *unfenced) {
			var without, with bytes.Buffer
			u.onMachine(func(s *queue.Set) { u.must(s.Snapshot(&without)) })
			u.limit(0)
			u.lead(false)
			u.onMachine(func(s *queue.Set) {
				u.must(s.Snapshot(&with))
				u.must(s.Restore(&without))
				u.must(u.host.machine.Restore(&with))
			})
		},
		"a failed deletion is replayed": func(u *unfenced) {
			u.limit(1)
			u.lead(false)
			u.deleteAndWait(0)
			u.propose(declare(u.editor.Catalog().QueueByID(u.q.ID)))
			synctest.Wait()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{})
				happen(u)
				u.lead(true)
				u.limit(10)
				u.answers(queue.Confirm)
				u.answers(queue.Confirm)
				if c := u.counts(u.q); c.Ready != 2 {
					t.Errorf("%d of 2 confirmed messages", c.Ready)
				}
			})
		})
	}
}

// TestAFenceDuringARemovalLeavesNoQueueFull: the queue has both ended and been deleted, and its removal fails.
func TestAFenceDuringARemovalLeavesNoQueueFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{AutoDelete: true})
		u.lead(false)
		u.propose(&queue.Attach{Queue: queue.ID(u.q.ID), Consumer: 1})
		u.propose(&queue.Detach{Consumer: 1})
		u.deleteAndWait(deleteTime + fenceTime)
		u.lead(true)
		u.fence()
		(<-u.gone)()
		time.Sleep(time.Hour)
		u.fence()
		u.answers(queue.Confirm)
	})
}

// TestAQueueNewerThanASnapshotServesAtOnce: that the snapshot lacks it is no sign of a deletion.
func TestAQueueNewerThanASnapshotServesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{})
		u.deleteAndWait(0)
		u.lead(false)
		u.q = u.declare("new")
		u.replaceMember()
		u.answers(queue.Confirm)
	})
}

// TestAQueueThatIsClosedAgainKeepsWhatItTook between its reopening and the leader's answer to the second deletion.
func TestAQueueThatIsClosedAgainKeepsWhatItTook(t *testing.T) {
	for _, kind := range []string{"classic", "quorum", "stream"} {
		synctest.Test(t, func(t *testing.T) {
			arguments := protocol.Table{{Key: "x-queue-type", Value: kind}}.Raw()
			u := newUnfenced(t, func(span time.Duration) { time.Sleep(span) }, topology.QueueDeclaration{Arguments: arguments})
			u.onMachine(func(*queue.Set) {
				u.propose(&queue.Delete{Queue: queue.ID(u.q.ID), Request: 1})
				u.propose(declare(u.q))
				u.publish(1, u.q.ID, "a")
			})
			time.Sleep(time.Minute)
			u.fence()
			if c := u.counts(u.q); c.Ready != 1 {
				t.Errorf("%s: %+v", kind, c)
			}
		})
	}
}
