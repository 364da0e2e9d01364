package forward

import (
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// slowTarget is a group that takes nothing before it opens, and confirms a batch after a second.
type slowTarget struct {
	narrow
	opens   time.Time
	inboxes *group.Inboxes
}

// Handle implements dispatch.Groups.
func (s *slowTarget) Handle(uint64) (dispatch.Handle, error) { return s, nil }

// Propose implements dispatch.Handle.
func (s *slowTarget) Propose(b oplog.Batch) error {
	if time.Now().Before(s.opens) {
		return dispatch.ErrRefused
	}
	to := queue.SessionKey{Node: b.From.Node, Session: b.From.Session}
	var confirms []group.Event
	_ = queue.Publishes(b.Data, func(channel uint16, number uint64, count uint32) { // narrow checks the batch
		confirms = append(confirms, group.Event{Group: 1, Kind: queue.Confirm, To: to, Channel: channel, Number: number, Count: count})
	})
	time.AfterFunc(time.Second, func() { s.inboxes.Post(to, confirms) })
	return s.narrow.Propose(b)
}

// TestOnlyIdleOutboxesAreForgotten: thousands of queues come and go, while the letters of one wait for their target, or for its confirms.
func TestOnlyIdleOutboxesAreForgotten(t *testing.T) {
	for _, closed := range []time.Duration{0, 2500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			to := &slowTarget{share: 4 << 20, limit: math.MaxInt, opens: time.Now().Add(closed)}
			f, id := outboxOf(t, to)
			to.inboxes = f.env.Inboxes
			time.AfterFunc(time.Minute, f.Close)
			go func() {
				for other := range queue.ID(8 * idleMax) {
					f.Wake(1<<20 + other)
					time.Sleep(time.Millisecond)
				}
			}()
			for f.askGroup(); f.pass(); {
			}
			if len(to.arrived) != letters || !slices.IsSorted(to.arrived) || f.Refused(id) != 0 {
				t.Errorf("arrived: %v; still refused: %d", to.arrived, f.Refused(id))
			}
			if len(f.queues) > 2*idleMax || len(f.keys) > 2*idleMax {
				t.Errorf("%d outboxes and %d keys are kept", len(f.queues), len(f.keys))
			}
			must(t, f.group.Do(func(s *queue.Set) {
				s.Outbox(id, 0, func(d queue.DeadLetter) bool { t.Errorf("letter %d is still in the outbox", d.Number); return false })
			}))
		})
	}
}
