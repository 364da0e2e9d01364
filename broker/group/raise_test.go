package group

import (
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
)

// finalisable is an upgrade that a test finalises.
type finalisable struct {
	format.Done
	final atomic.Bool
}

// Format implements format.Upgrade.
func (u *finalisable) Format() format.Version {
	if u.final.Load() {
		return format.V3
	}
	return format.V2
}

// TestNoQueueExpiresOverTheStartThatFinalises, although its machine is still in the old format when the time without a broker is over.
func TestNoQueueExpiresOverTheStartThatFinalises(t *testing.T) {
	upgrade := &finalisable{}
	w := newWorld(t, func(h *Hooks) { h.Upgrade = upgrade })
	q := w.declare("q", protocol.Field{Key: "x-expires", Value: int32(60_000)})
	w.group.Follow([]topology.QueueChange{{After: q}})
	w.publish(0, q.ID, "kept")
	w.lead(false)
	w.now.Add(60_001)
	upgrade.final.Store(true)
	w.lead(true)
	if c := w.counts(q); c.Ready != 1 || len(w.gone) > 0 || w.formatNow() != format.V3 {
		t.Errorf("in format %d the queue has %d messages, and %d queues have ended", w.formatNow(), c.Ready, len(w.gone))
	}
}
