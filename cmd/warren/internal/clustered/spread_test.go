package clustered

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/rights"
	"github.com/warrenmq/warren/store/meta"
)

// restarted is a node that has read a change from etcd at its start, and has two other voters. told counts what it sends them, and they say nothing.
func restarted(t *testing.T) (n *Node, revision int64, told *atomic.Int64) {
	t.Helper()
	etcd, told := startEtcd(t), new(atomic.Int64)
	revision, err := starting(t, etcd, "author").metadata.Commit(t.Context(), meta.Txn{Ops: []meta.Op{{Key: "queue", Value: []byte("1")}}}, nil)
	must(t, err)
	n = starting(t, etcd, "restarted")
	n.current = &current{node: n, rights: rights.New(rights.Env{
		Node: 1, Now: sinceBoot, Nodes: func() []uint64 { return []uint64{2, 3} }, Voters: func() []uint64 { return []uint64{1, 2, 3} },
		Send: func(uint64, []byte) { told.Add(1) },
	})}
	return n, revision, told
}

// TestWhatANodeHasReadAtItsStartIsSpread before it is said to be there: its author may have died before it told the others. If these do not answer, they
// are waited for once: the first node of a stopped cluster has to load its definitions.
func TestWhatANodeHasReadAtItsStartIsSpread(t *testing.T) {
	n, revision, told := restarted(t)
	over, cancel := context.WithDeadline(t.Context(), time.Time{})
	defer cancel()
	if n.metadata.Spread(over, revision, true) == nil || told.Load() == 0 {
		t.Fatal("it is said to be there before the others were waited for")
	}
	must(t, n.metadata.Spread(t.Context(), revision, true))
	must(t, n.metadata.Spread(over, revision, true))
}

// TestWhatANodeHasReadAtItsStartIsSpreadUnasked, so that a later declaration does not wait.
func TestWhatANodeHasReadAtItsStartIsSpreadUnasked(t *testing.T) {
	n, revision, told := restarted(t)
	n.metadata.settleAll(t.Context())
	before := told.Load()
	if must(t, n.metadata.Spread(t.Context(), revision, true)); before == 0 || told.Load() != before {
		t.Errorf("the others were told %d times before the declaration, and %d in all", before, told.Load())
	}
}
