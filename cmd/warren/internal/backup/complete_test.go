package backup

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/meta"
)

// TestNoCopyIsTakenThatMayLackWhatWasConfirmed: nodes 1 and 2 answer.
func TestNoCopyIsTakenThatMayLackWhatWasConfirmed(t *testing.T) {
	for name, voters := range map[string][]uint64{"half of the members": {1, 2, 3, 4}, "a member and a former one": {1, 3, 4}} {
		shown := []Shown{{Node: 1, Groups: []Member{{Index: 2, Voters: voters}}}, {Node: 2, Groups: []Member{{Index: 1, Voters: []uint64{1, 2, 3, 4}}}}}
		if _, err := choose([]uint64{0}, shown); err == nil {
			t.Errorf("%s are taken for a majority", name)
		}
	}
}

// TestARecoveredGroupIsTakenAsItIsNow, though a member from before has come back with a longer log.
func TestARecoveredGroupIsTakenAsItIsNow(t *testing.T) {
	shown := []Shown{
		{Node: 1, Groups: []Member{{Term: 9, Index: 100, Voters: []uint64{1, 2, 3}}}},
		{Node: 2, Groups: []Member{{Era: 1, Term: 3, Index: 50, Voters: []uint64{2}}}},
	}
	if from, err := choose([]uint64{0}, shown); err != nil || from[0] != 1 {
		t.Errorf("%v, %v", from, err)
	}
}

// TestAFileThatLacksAWholeBlockIsDamaged, though all its checksums hold.
func TestAFileThatLacksAWholeBlockIsDamaged(t *testing.T) {
	var file bytes.Buffer
	_, err := Gather(three(), &file, nothing)
	must(t, err)
	for in := (reader{r: bytes.NewReader(file.Bytes())}); !in.ended; {
		from := in.at
		b, err := in.next()
		must(t, err)
		if _, err := Verify(bytes.NewReader(slices.Concat(file.Bytes()[:from], file.Bytes()[in.at:])), nothing); err == nil {
			t.Errorf("it is whole without a block of kind %q", b.kind)
		}
	}
}

// TestASourceAdmitsThatItHasWrittenTooSoon: a message may have moved between the snapshots of two nodes.
func TestASourceAdmitsThatItHasWrittenTooSoon(t *testing.T) {
	s, err := store.Open(t.TempDir(), store.Options{})
	must(t, err)
	source, b := &Source{Store: s}, s.NewBatch()
	b.Set([]byte("x"), nil)
	must(t, source.Hold("b", time.Millisecond))
	s.CommitAndWait(b)
	if held, err := source.LetGo("b"); held || err != nil {
		t.Error(held, err)
	}
	must(t, errors.Join(source.Close(), s.Close()))
}

// watched is a node that notes whether its last snapshot was taken under a hold.
type watched struct {
	directory
	held bool
}

func (w *watched) Hold(most time.Duration) error {
	w.held = most > 0
	return w.directory.Hold(most)
}

// TestTheOnlyNodeOfAClusterIsHeld: it reads the metadata after its snapshot. In between, a message could move and its old queue be deleted.
// A single broker has both in the snapshot, and goes on writing.
func TestTheOnlyNodeOfAClusterIsHeld(t *testing.T) {
	s, err := store.Open(t.TempDir(), store.Options{})
	must(t, err)
	for _, inCluster := range []bool{false, true} {
		var n watched
		n.Store, n.Status = s, func() []raftlog.Status { return nil }
		if inCluster {
			n.Cluster = func() ([]uint64, []meta.KV, int64, error) { return nil, nil, 0, nil }
		}
		if _, err := Gather([]Node{&n}, io.Discard, nothing); err != nil || n.held != inCluster {
			t.Errorf("in a cluster: %t, held: %t, %v", inCluster, n.held, err)
		}
	}
	must(t, s.Close())
}
