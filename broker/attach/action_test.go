package attach

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// TestAFailureDropsTheBatchesThatTheDriverHasNotTaken: they would overtake the one that failed.
func TestAFailureDropsTheBatchesThatTheDriverHasNotTaken(t *testing.T) {
	c := newConsuming(t)
	c.send(&queue.Credit{})
	c.Failed(2, c.epoch)

	s := NewServer(2)
	s.Leads(true)
	s.Ask(1, 1, 0, false, nil)
	s.Attach(1, 1, nil, nil)
	s.Propose(1, Proposal{Epoch: 1, Batch: oplog.Batch{From: oplog.Origin{Node: 1, Session: 100, Seq: 1}}}, 0)
	s.Failed(1, 1)

	for _, a := range slices.Concat(c.Take(nil), s.Take(nil)) {
		if a.Kind == HandIn || a.Kind == Propose {
			t.Errorf("%+v is still submitted to node %d", a.Batch.From, a.Node)
		}
	}
}
