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
