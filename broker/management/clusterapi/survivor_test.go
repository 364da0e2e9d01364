package clusterapi

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/store/oplog"
)

// TestNoIntactCopyIsDroppedUnasked for a damaged one. Node 1 has 10 entries.
func TestNoIntactCopyIsDroppedUnasked(t *testing.T) {
	all, first := []uint64{1, 2, 3, 4, 5}, map[uint64]error{1: oplog.ErrDamaged}
	for name, c := range map[string]struct {
		last        uint64 // of node 2
		found       map[uint64]error
		query, want string
	}{
		"both are intact":     {11, nil, "", "what n2 has, up to entry 11"},
		"one as new":          {10, first, "", "what n2 has"},
		"an older one":        {9, first, "force=true", "n2, up to entry 9, is intact but older"},
		"the older is named":  {9, first, "keep=n2", "what n2 has, up to entry 9"},
		"the newer is named":  {9, first, "keep=n1", "what n1 has"},
		"a lost one is named": {9, first, "keep=n3&force=true", "n3 is no running node"},
		"both are damaged":    {11, map[uint64]error{1: oplog.ErrDamaged, 2: oplog.ErrDamaged}, "", "what n2 has"},
		"a disk is full":      {9, map[uint64]error{1: oplog.ErrOutdated}, "", "what n1 has"},
		"a read takes long":   {11, map[uint64]error{2: context.DeadlineExceeded}, "force=true", "in time"},
	} {
		said := map[uint64]cluster.GroupMember{1: {Term: 5, Voters: all, Last: 10}, 2: {Term: 5, Voters: all, Last: c.last}}
		q := scene{nodes: all, down: all[2:], wish: cluster.GroupWish{Members: all}, said: said, found: c.found}.request(t)
		q.HTTP.URL.RawQuery = c.query
		if said := refusal(q.recoverGroup()); !strings.Contains(said, c.want) {
			t.Errorf("%s: %q", name, said)
		}
	}
}

// TestAKeptCopyThatCannotBeOpenedIsGivenUp, and no other.
func TestAKeptCopyThatCannotBeOpenedIsGivenUp(t *testing.T) {
	damaged := map[uint64]error{2: oplog.ErrDamaged}
	for name, c := range map[string]struct {
		scene
		want string
	}{
		"closed by damage":     {scene{found: damaged}, "would begin anew"},
		"closed without":       {scene{}, "goes on with what n2 has"},
		"open, though damaged": {scene{found: damaged, said: map[uint64]cluster.GroupMember{2: {}}}, "goes on with what n2 has"},
		"no answer":            {scene{found: damaged, mute: []uint64{2}}, "goes on with what n2 has"},
	} {
		c.wish = cluster.GroupWish{Members: []uint64{2}, Alone: 2, Era: 1, Kept: 2}
		if said := refusal(c.request(t).giveUpGroup()); !strings.Contains(said, c.want) {
			t.Errorf("%s: %q", name, said)
		}
	}
}

// TestTheReserveFollowsAKeptCopyThatIsLost, and no other.
func TestTheReserveFollowsAKeptCopyThatIsLost(t *testing.T) {
	const reserve = "would go on with what n3 has, from before the last recovery, and without n2"
	for name, c := range map[string]struct {
		scene
		recover, giveUp string
	}{
		"it is down":        {scene{down: []uint64{2}}, reserve, "n3 has a copy"},
		"it is damaged":     {scene{found: map[uint64]error{2: oplog.ErrDamaged}}, reserve, "n3 has a copy"},
		"it is yet to open": {scene{}, "", "goes on with what n2 has"},
		"both are down":     {scene{down: []uint64{2, 3}}, "n2, n3 is down", "would begin anew"},
	} {
		c.wish = cluster.GroupWish{Members: []uint64{2}, Alone: 2, Era: 1, Kept: 2, Reserve: 3}
		q := c.request(t)
		q.HTTP.URL.RawQuery = "keep=n3"
		if a, b := refusal(q.recoverGroup()), refusal(q.giveUpGroup()); !strings.Contains(a, c.recover) || !strings.Contains(b, c.giveUp) {
			t.Errorf("%s: %q, %q", name, a, b)
		}
	}
}

// TestARecoveryFromTheReserveSaysSo, in the doctor's advice and in its answer: it loses all that was confirmed since the last one.
func TestARecoveryFromTheReserveSaysSo(t *testing.T) {
	q := scene{down: []uint64{2}, wish: cluster.GroupWish{Members: []uint64{2}, Alone: 2, Era: 1, Kept: 2, Reserve: 3}}.request(t)
	if c, _ := q.groupViews(t.Context())[0].lossComplaint("it", "", q.Names()); !strings.Contains(fmt.Sprint(c), "before the last recovery") {
		t.Errorf("the doctor says %v", c)
	}
	q.HTTP.URL.RawQuery = "force=true"
	q.Nodes.Renew = func(context.Context, uint64, uint64, uint64, uint64, []uint64) error { return nil }
	if said := refusal(q.recoverGroup()); !strings.Contains(said, "name the node") {
		t.Errorf("it is used without being named: %q", said)
	}
	q.HTTP.URL.RawQuery += "&keep=n3"
	if said, err := q.recoverGroup(); !strings.Contains(fmt.Sprint(said), "reserve:true") {
		t.Errorf("%v, %v", said, err)
	}
}

// TestTheReserveCanBeNamed, though it is no member, and a learner has received a copy, which may be damaged.
func TestTheReserveCanBeNamed(t *testing.T) {
	q := scene{
		down: []uint64{2}, said: map[uint64]cluster.GroupMember{1: {Era: 1, Term: 2, Voters: []uint64{2}, Learners: []uint64{1}}},
		wish: cluster.GroupWish{Members: []uint64{1, 2}, Alone: 2, Era: 1, Kept: 2, Reserve: 3},
	}.request(t)
	for query, want := range map[string]string{"": "what n1 has", "keep=n3": "what n3 has"} {
		q.HTTP.URL.RawQuery = query
		if said := refusal(q.recoverGroup()); !strings.Contains(said, want) {
			t.Errorf("%q: %q", query, said)
		}
	}
}
