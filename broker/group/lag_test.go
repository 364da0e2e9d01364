package group

import (
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// TestAJumpOfTheClockIsLeftOutOnce: a message lives for its minute, through an election and a restart.
func TestAJumpOfTheClockIsLeftOutOnce(t *testing.T) {
	var system atomic.Int64
	w := newWorld(t, func(h *Hooks) { h.TrueTime = system.Load })
	system.Store(w.now.Load() + 3600_000)
	w.group.NoteLag()
	q := w.declare("q", protocol.Field{Key: "x-message-ttl", Value: int32(60_000)})
	w.propose(declare(q))
	w.publish(0, q.ID, "for a minute")
	w.onMachine(func(*queue.Set) {})
	for i, step := range []struct {
		ms      int64
		restart bool
		left    uint64
	}{{30_000, false, 1}, {29_000, true, 1}, {2_000, false, 0}} {
		w.lead(false)
		w.now.Add(step.ms)
		if now := system.Add(step.ms); step.restart {
			w.now.Store(now)
		}
		w.lead(true)
		w.onMachine(func(s *queue.Set) {
			if counts, _ := s.Counts(queue.ID(q.ID)); counts.Ready != step.left {
				t.Errorf("step %d: %d messages are left, want %d", i, counts.Ready, step.left)
			}
		})
	}
}

// TestOneClockThatIsAheadMakesNoDowntimeOfAJump: all members have started, and the leader has the log's time from a voter.
func TestOneClockThatIsAheadMakesNoDowntimeOfAJump(t *testing.T) {
	const hour = 3600_000
	var system atomic.Int64
	w := newWorld(t, func(h *Hooks) { h.TrueTime = system.Load })
	system.Store(w.now.Load() + hour)
	w.group.NoteLag()
	q := w.declare("q", protocol.Field{Key: "x-message-ttl", Value: int32(60_000)})
	w.propose(declare(q))
	w.publish(0, q.ID, "for a minute")
	w.onMachine(func(*queue.Set) {})
	w.lead(false)
	w.now.Store(system.Load())
	system.Add(2 * hour)
	w.lead(true)
	w.now.Add(10_000)
	w.propose(&queue.Tick{})
	w.onMachine(func(s *queue.Set) {
		if counts, _ := s.Counts(queue.ID(q.ID)); counts.Ready != 1 {
			t.Error("the message has expired")
		}
	})
}
