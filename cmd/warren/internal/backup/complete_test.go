package backup

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/store"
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
	source, b := &Source{Store: s}, s.DB.NewBatch()
	must(t, errors.Join(b.Set([]byte("x"), nil, nil), source.Hold("b", time.Millisecond)))
	s.CommitAndWait(b)
	if held, err := source.LetGo("b"); held || err != nil {
		t.Error(held, err)
	}
	must(t, errors.Join(source.Close(), s.Close()))
}
