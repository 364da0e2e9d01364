package clusterapi

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker/management/cluster"
)

// TestWhatAGroupHasLost: the one with the newest log is what is left; nothing is given up that may come back by itself.
func TestWhatAGroupHasLost(t *testing.T) {
	voters := []uint64{1, 2, 3, 4, 5}
	names := func(node uint64) string { return string("?abcde"[node]) }
	has := func(era, term, lastTerm, last uint64) cluster.GroupMember {
		return cluster.GroupMember{Group: 7, Era: era, Term: term, Voters: voters, LastTerm: lastTerm, Last: last}
	}
	leads := has(0, 5, 5, 10)
	leads.Leader = 1
	learns := has(0, 5, 6, 10)
	learns.Voters, learns.Learners = []uint64{2, 3, 4, 5}, []uint64{1}
	other := cluster.GroupMember{Group: 6}
	for _, c := range []struct {
		what  string
		wish  cluster.GroupWish
		said  map[uint64]cluster.GroupMember
		alive []uint64
		best  uint64
		gone  []uint64
		err   string
		says  string // what the doctor says
	}{
		{"it has a leader", cluster.GroupWish{}, map[uint64]cluster.GroupMember{1: leads}, voters, 0, nil, "is led by a", ""},
		{
			"most live", cluster.GroupWish{}, map[uint64]cluster.GroupMember{1: has(0, 5, 5, 9), 2: has(0, 5, 5, 9), 3: has(0, 5, 5, 9)}, []uint64{1, 2, 3},
			0, nil, "most members of group 7 are running", "has no leader: its queues wait; start the nodes that hold it: d, e;",
		},
		{
			"all live", cluster.GroupWish{Members: voters[:3]}, map[uint64]cluster.GroupMember{1: has(0, 5, 5, 9), 2: has(0, 5, 5, 9), 3: has(0, 5, 5, 9)}, voters[:3],
			0, nil, "most members of group 7 are running", "all its members run",
		},
		{"one does not answer", cluster.GroupWish{}, map[uint64]cluster.GroupMember{1: has(0, 5, 5, 9)}, []uint64{1, 2}, 0, nil, "not known to be dead: b.", "has no leader"},
		{
			"a longer log", cluster.GroupWish{}, map[uint64]cluster.GroupMember{1: has(0, 5, 5, 9), 2: has(0, 5, 5, 10)}, []uint64{1, 2}, 2, []uint64{3, 4, 5}, "",
			"has lost most of its members (c, d, e); start c, d, e; if that is lost for good: warren ctl recover_group 7 lets it go on with what b has",
		},
		{"a newer log", cluster.GroupWish{}, map[uint64]cluster.GroupMember{1: has(0, 5, 5, 9), 2: has(0, 9, 4, 10)}, []uint64{1, 2}, 1, []uint64{3, 4, 5}, "", "what a has"},
		{"one that learns", cluster.GroupWish{}, map[uint64]cluster.GroupMember{1: learns, 2: has(0, 5, 5, 10)}, []uint64{1, 2}, 1, []uint64{3, 4, 5}, "", "what a has"},
		{"one of an era before", cluster.GroupWish{Era: 1}, map[uint64]cluster.GroupMember{1: has(0, 9, 9, 99), 2: has(1, 5, 5, 10)}, []uint64{1, 2}, 2, []uint64{3, 4, 5}, "", "what b has"},
		{"nobody has anything", cluster.GroupWish{}, map[uint64]cluster.GroupMember{1: other, 2: {Group: 7}}, []uint64{1, 2}, 0, []uint64{3, 4, 5}, "", "give_up_group 7"},
		{"its one member is stopped", cluster.GroupWish{Members: []uint64{3}}, nil, []uint64{1}, 0, []uint64{3}, "", "is stored only on nodes that are down (c); start c;"},
		{"others took the place of all", cluster.GroupWish{Members: []uint64{1}}, map[uint64]cluster.GroupMember{1: {Group: 7}}, []uint64{1}, 0, nil, "", "has lost everything that was stored of it; warren ctl give_up_group 7"},
	} {
		said, alive := map[uint64][]cluster.GroupMember{}, map[uint64]bool{}
		for node, m := range c.said {
			said[node] = []cluster.GroupMember{m}
		}
		for _, node := range c.alive {
			alive[node] = true
		}
		if c.wish.Members == nil {
			c.wish.Members = voters
		}
		g := viewGroup(7, c.wish, said, alive)
		g.recordMute(said, alive)
		l, err := g.loss(names)
		switch {
		case c.err != "":
			if err == nil || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: %v", c.what, err)
			}
		case err != nil || l.best != c.best || !slices.Equal(l.gone, c.gone):
			t.Errorf("%s: %+v, %v", c.what, l, err)
		}
		says := ""
		for _, one := range g.complaints(names, 1) {
			says += one.What + "; " + one.Do + "; "
		}
		if !strings.Contains(says, c.says) {
			t.Errorf("%s: the doctor says %q", c.what, says)
		}
	}
}

// TestWhatTheDoctorSaysOfAStranger: only of one that lives, and speaks something else than the node that is asked.
func TestWhatTheDoctorSaysOfAStranger(t *testing.T) {
	nodes := []cluster.Node{{ID: 1, Name: "a", Alive: true, Protocol: 3}, {ID: 2, Name: "b", Alive: true, Protocol: 4}, {ID: 3, Name: "c", Protocol: 4}, {ID: 4, Name: "d", Alive: true, Protocol: 3}}
	says := ""
	for _, n := range nodes {
		for _, one := range protocolMismatch(n, nodes, 1) {
			says += one.Node + ": " + one.What + "; "
		}
	}
	if says != "b: node b speaks protocol 4 between nodes, and node a protocol 3: they do not hear each other; " {
		t.Error(says)
	}
}

// TestASurvivorThatMissedAMoveIsRecovered: node 1 still takes node 2 for a voter.
func TestASurvivorThatMissedAMoveIsRecovered(t *testing.T) {
	old := cluster.GroupMember{Term: 5, LastTerm: 5, Last: 10, Voters: []uint64{1, 2, 3}}
	newer := cluster.GroupMember{Term: 5, LastTerm: 5, Last: 20, Voters: []uint64{2, 3, 4}}
	for name, c := range map[string]struct {
		members []uint64
		said    map[uint64]cluster.GroupMember
		want    string
	}{
		"it has left":             {[]uint64{1, 3, 4}, map[uint64]cluster.GroupMember{1: old}, "would go on with what n1 has"},
		"it is back, and empty":   {old.Voters, map[uint64]cluster.GroupMember{1: old, 2: {Term: 5}}, "would go on with what n1 has"},
		"it knows newer voters":   {newer.Voters, map[uint64]cluster.GroupMember{1: old, 2: newer}, "would go on with what n2 has"},
		"it has yet to leave":     {[]uint64{1, 3, 4}, map[uint64]cluster.GroupMember{1: old, 2: old}, "most members"},
		"it may yet open its log": {old.Voters, map[uint64]cluster.GroupMember{1: old}, "most members"},
	} {
		q := scene{nodes: []uint64{1, 2, 3, 4}, down: []uint64{3, 4}, wish: cluster.GroupWish{Members: c.members}, said: c.said}.request(t)
		for range 50 { // reports are merged in any order
			if said := refusal(q.recoverGroup()); !strings.Contains(said, c.want) {
				t.Errorf("%s: %q", name, said)
				break
			}
		}
	}
}

// TestNothingIsGivenUpWhileAllNodesRun, and have yet to open a group or to answer.
func TestNothingIsGivenUpWhileAllNodesRun(t *testing.T) {
	all := []uint64{1, 2, 3}
	for name, c := range map[string]scene{
		"a new group":      {wish: cluster.GroupWish{Members: all}},
		"it moves at once": {wish: cluster.GroupWish{Members: all[:1], Alone: 2}, said: map[uint64]cluster.GroupMember{1: {}}},
		"a node starts":    {wish: cluster.GroupWish{Members: []uint64{2}, Alone: 2}, mute: []uint64{2}},
	} {
		q := c.request(t)
		list := q.groupViews(t.Context())[0].complaints(q.Names(), 1)
		harms := func(c complaint) bool { return strings.Contains(c.Do, "give_up") || strings.Contains(c.Do, "forget") }
		if len(list) == 0 || slices.ContainsFunc(list, harms) {
			t.Errorf("%s: %v", name, list)
		}
	}
}

// TestAGroupIsNotGivenUpTwiceAtOnce: reports from before its new era do not show what it has confirmed since.
func TestAGroupIsNotGivenUpTwiceAtOnce(t *testing.T) {
	q := scene{down: []uint64{3}}.request(t)
	q.HTTP.URL.RawQuery = "force=true"
	var era atomic.Uint64
	q.Nodes.Groups = func() []cluster.GroupMember {
		era.Store(1) // another request is quicker
		return nil
	}
	q.Nodes.Wanted = func() map[uint64]cluster.GroupWish {
		return map[uint64]cluster.GroupWish{7: []cluster.GroupWish{{Members: []uint64{3}}, {Members: []uint64{1}, Era: 1}}[era.Load()]}
	}
	q.Nodes.Renew = func(context.Context, uint64, uint64, uint64, uint64, []uint64) error {
		t.Error("the new era is given up")
		return nil
	}
	if said := refusal(q.giveUpGroup()); !strings.Contains(said, "look again") {
		t.Errorf("%q", said)
	}
}

// TestAnEraThatEtcdHasLostIsNotGivenUp while one of its members runs, and is about to record it.
func TestAnEraThatEtcdHasLostIsNotGivenUp(t *testing.T) {
	all := []uint64{1, 2, 3}
	said := map[uint64]cluster.GroupMember{1: {Era: 1, Voters: all[:1]}}
	q := scene{down: all[1:], wish: cluster.GroupWish{Members: all}, said: said}.request(t)
	if said := refusal(q.giveUpGroup()); !strings.Contains(said, "look again") {
		t.Errorf("%q", said)
	}
}
