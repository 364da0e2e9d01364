package placement

import (
	"reflect"
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/raftlog"
)

// TestALeaderOfAPastEraCompletesNoMove: the survivor still has the only copy, and must not be forgotten.
func TestALeaderOfAPastEraCompletesNoMove(t *testing.T) {
	v := nodes("", "", "")
	v.Groups[1] = membership.Group{Members: []uint64{3, 1, 2}, From: 3, Era: 1, Kept: 3}
	if done := arrivals(v, 1, []raftlog.Status{{Group: 1, Leader: 1, Voters: []uint64{1, 2, 3}}}); len(done) > 0 {
		t.Errorf("%+v", done)
	}
}

// TestAnEraThatEtcdHasLostIsRecordedAgain, but not by an empty member: the survivor may have yet to enter it, and would drop its copy.
func TestAnEraThatEtcdHasLostIsRecordedAgain(t *testing.T) {
	v := nodes("", "", "")
	v.Groups[1] = membership.Group{Members: []uint64{1, 2, 3}, First: []uint64{3}, From: 3, Size: 3, Era: 1, Kept: 3}
	if done := arrivals(v, 2, []raftlog.Status{{Group: 1, Era: 2}}); len(done) > 0 {
		t.Errorf("by an empty member: %+v", done)
	}
	want := membership.Group{Members: []uint64{1, 2}, Size: 3, Era: 2}
	if done := arrivals(v, 1, []raftlog.Status{{Group: 1, Era: 2, Voters: want.Members}}); !reflect.DeepEqual(done[1], want) {
		t.Errorf("%+v", done)
	}
}

// TestAReserveIsKeptUntilThereIsASecondCopy, unless it stands in the way of that. Node 1 was kept, 2 is the reserve, and 4 is down.
func TestAReserveIsKeptUntilThereIsASecondCopy(t *testing.T) {
	all := []uint64{1, 2, 3}
	alone := raftlog.Status{Leader: 1, Voters: all[:1]}
	for name, c := range map[string]struct {
		members []uint64
		size    int
		status  raftlog.Status
		ends    bool
	}{
		"no leader yet":     {all[:2], 5, raftlog.Status{Voters: all}, false},
		"no members yet":    {all[:1], 5, alone, false},
		"a third learns":    {all, 5, alone, false},
		"a third votes":     {all, 5, raftlog.Status{Leader: 1, Voters: []uint64{1, 3}}, true},
		"a third is silent": {all, 5, raftlog.Status{Leader: 1, Voters: all[:1], Peers: []raftlog.Peer{{Node: 3, Silent: reservePatience}}}, true},
		"a third is full":   {all, 5, raftlog.Status{Leader: 1, Voters: all[:1], Peers: []raftlog.Peer{{Node: 3, Failing: reservePatience}}}, true},
		"a third is down":   {[]uint64{1, 2, 4}, 5, alone, true},
		"there is no third": {all[:2], 5, alone, true},
		"one is enough":     {all[:1], 1, alone, true},
	} {
		v := nodes("", "", "", "")
		v.Alive[4], c.status.Group, c.status.Era = false, 1, 1
		v.Groups[1] = membership.Group{Members: c.members, Size: c.size, Era: 1, Kept: 1, Reserve: 2}
		if g, changed := arrivals(v, 1, []raftlog.Status{c.status})[1]; changed != c.ends || g.Reserve != 0 {
			t.Errorf("%s: %+v", name, g)
		}
	}
}
