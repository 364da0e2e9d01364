package link

import (
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/store/oplog"
)

// TestNoBatchOvertakesOneThatFailed: when that came again, the group would take it for applied.
func TestNoBatchOvertakesOneThatFailed(t *testing.T) {
	s := attach.NewServer(1)
	s.Leads(true)
	s.Ask(2, 1, 0, false, nil)
	s.Attach(2, 1, nil, nil)
	for seq := range uint64(3) {
		s.Propose(2, attach.Proposal{Epoch: 1, Batch: oplog.Batch{From: oplog.Origin{Node: 2, Session: 100, Seq: seq + 1}}}, 0)
	}
	var d driver
	var tried []uint64
	d.init(s, func(a *attach.Action) bool {
		if a.Kind == attach.Propose {
			tried = append(tried, a.Batch.From.Seq)
		}
		return a.Batch.From.Seq != 2
	})
	d.mu.Lock()
	d.finish()
	if !slices.Equal(tried, []uint64{1, 2}) || s.Attached(2, 1) {
		t.Errorf("tried: %v; attached: %v", tried, s.Attached(2, 1))
	}
}
