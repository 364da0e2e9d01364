package clustered

import (
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
)

// TestATargetDoesNotStandInForAVoterThatLeaves: the group moves from node 1 to node 4, and node 2 has not run since.
func TestATargetDoesNotStandInForAVoterThatLeaves(t *testing.T) {
	for _, sourceRuns := range []bool{false, true} {
		v := &membership.View{
			Alive:  map[uint64]bool{1: sourceRuns, 3: true, 4: true},
			Groups: map[uint64]membership.Group{1: {Members: []uint64{2, 3, 4}, Former: []uint64{1}, Voters: []uint64{1, 2, 3}}},
		}
		if err := dispensable(v, 2, nil); (err == nil) != sourceRuns {
			t.Errorf("the source runs: %v; %v", sourceRuns, err)
		}
	}
}

// TestAReserveIsNotResetWhileTheKeptNodeIsDown: it may be the last copy.
func TestAReserveIsNotResetWhileTheKeptNodeIsDown(t *testing.T) {
	for _, keptRuns := range []bool{false, true} {
		v := &membership.View{
			Alive:  map[uint64]bool{1: keptRuns},
			Groups: map[uint64]membership.Group{1: {Members: []uint64{1}, Era: 1, Kept: 1, Reserve: 2}},
		}
		if err := dispensable(v, 2, nil); (err == nil) != keptRuns {
			t.Errorf("the kept node runs: %v; %v", keptRuns, err)
		}
	}
}
