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

func TestVotersAreRecordedDuringAMove(t *testing.T) {
	for _, version := range []format.Version{format.V2, format.V3} {
		v := nodes("", "", "")
		v.Format, v.Groups[1] = version, membership.Group{Members: []uint64{1}, Size: 3}
		settle(t, v)
		for _, c := range []struct{ voters, want []uint64 }{{nil, []uint64{1}}, {[]uint64{1, 3}, []uint64{1, 3}}, {[]uint64{1, 2, 3}, nil}} {
			led := []raftlog.Status{{Group: 1, Leader: 1, Voters: c.voters}}
			if c.voters != nil {
				maps.Copy(v.Groups, arrivals(v, 1, led))
				if again := arrivals(v, 1, led); len(again) > 0 {
					t.Errorf("format %d: written twice: %v", version, again)
				}
			}
			if version == format.V2 {
				c.want = nil
			}
			if got := v.Groups[1].Voters; !sameNodes(got, c.want) {
				t.Errorf("format %d: %v vote, and %v are recorded", version, c.voters, got)
			}
		}
	}
}

func TestADeadTargetIsDeleted(t *testing.T) {
	for _, before := range [][]uint64{{1}, {1, 2, 3}} {
		v := nodes(make([]string, 5)...)
		v.Format, v.Alive[3], v.Groups[1] = format.V3, false, membership.Group{Members: before, Size: len(before)}
		var err error
		for _, node := range []uint64{4, 5} {
			if v.Groups[1], err = AddMember(v, 1, node); err != nil {
				t.Fatal(err)
			}
			v.Alive[node] = false
		}
		if _, err = DeleteMember(v, Wishes{}, 1, 1); err == nil {
			t.Errorf("%v: a holder is deleted", before)
		}
		for _, node := range []uint64{4, 5} {
			if v.Groups[1], err = DeleteMember(v, Wishes{}, 1, node); err != nil || len(v.Alone(node)) > 0 {
				t.Errorf("%v: %+v, %v", before, v.Groups[1], err)
			}
		}
	}
}
