package placement

import (
	"maps"
	"slices"
	"testing"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store/format"
)

func TestFormerMembersAreRememberedUntilTheGroupHasArrived(t *testing.T) {
	for version, want := range map[format.Version][]uint64{format.V2: nil, format.V3: {1, 2, 3}} {
		v := nodes(make([]string, 6)...)
		v.Format, v.Vacated = version, map[uint64]bool{1: true, 2: true, 3: true}
		v.Groups[1] = membership.Group{Members: []uint64{1, 2, 3}, Size: 3}
		settle(t, v)
		led := func(voters ...uint64) []uint64 {
			maps.Copy(v.Groups, arrivals(v, 4, []raftlog.Status{{Group: 1, Leader: 4, Voters: voters}}))
			return v.Groups[1].Former
		}
		if got := led(3, 4, 5, 6); !sameNodes(got, want) {
			t.Errorf("format %d, on the way: %v", version, got)
		}
		if held, _ := v.Held(3); slices.Contains(held, 1) != (want != nil) {
			t.Errorf("format %d: a former member holds %v", version, held)
		}
		if got := led(4, 5, 6); len(got) > 0 {
			t.Errorf("format %d, after the move: %v", version, got)
		}
	}
}
