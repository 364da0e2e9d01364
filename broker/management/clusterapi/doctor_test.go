package clusterapi

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/store/oplog"
)

// TestTheEndOfTheCAIsToldEarly, and nobody is advised to renew a certificate that ends with it.
func TestTheEndOfTheCAIsToldEarly(t *testing.T) {
	now := time.Now()
	in := func(days int) time.Time { return now.AddDate(0, 0, days) }
	for name, c := range map[string]struct {
		own, authority time.Time
		advice         string
	}{
		"both last":             {in(60), in(200), ""},
		"the CA ends in months": {in(60), in(170), "A new CA"},
		"both end together":     {in(10), in(10), "A new CA"},
		"both have ended":       {in(-1), in(-1), "A new CA"},
		"the node's ends":       {in(10), in(200), "a node that can sign"},
		"the CA is not known":   {in(10), time.Time{}, "a node that can sign"},
		"there is none":         {},
	} {
		said := &condition{Expiry: map[string]int64{}}
		said.noteExpiry(c.own, c.authority)
		list := expiring(cluster.Node{Name: "n1"}, said)
		if len(list) != min(len(c.advice), 1) || len(list) == 1 && !strings.Contains(list[0].Do, c.advice) {
			t.Errorf("%s: %+v", name, list)
		}
	}
}

// TestDamageIsNotBlamedOnTheNetwork: two copies are damaged, so the lead comes and goes. The advice depends on the third member.
func TestDamageIsNotBlamedOnTheNetwork(t *testing.T) {
	nodes, damaged := []uint64{1, 2, 3}, &condition{Refusing: []uint64{7}}
	whole := []cluster.GroupMember{{Group: 7, Term: 1, Voters: nodes}}
	for name, third := range map[string]struct {
		says      []cluster.GroupMember
		condition *condition
		advice    string
	}{
		"damaged":                  {whole, damaged, "all copies are damaged"},
		"empty":                    {[]cluster.GroupMember{{Group: 7}}, &condition{}, "all copies are damaged"},
		"down":                     {nil, nil, "start the nodes that hold it: 3"},
		"mute":                     {nil, &condition{}, "start the nodes that hold it: 3"},
		"damaged in another group": {whole, &condition{Refusing: []uint64{8}}, "wait for the election"},
	} {
		for leader := range uint64(2) {
			said := map[uint64][]cluster.GroupMember{1: {{Group: 7, Term: 1, Voters: nodes, Leader: leader}}, 2: whole}
			if third.says != nil {
				said[3] = third.says
			}
			alive := map[uint64]bool{1: true, 2: true, 3: third.condition != nil}
			g := viewGroup(7, cluster.GroupWish{Members: nodes}, said, alive)
			g.refused = []uint64{2}
			g.recordMute(said, alive)
			g.recordDisks(map[uint64]*condition{1: damaged, 2: damaged, 3: third.condition})
			if list := g.complaints(func(node uint64) string { return fmt.Sprint(node) }, 1); !strings.Contains(list[0].Do, third.advice) {
				t.Errorf("%s, led by %d: %v", name, leader, list)
			}
		}
	}
}

func TestADamagedNodeIsNotToBeRevived(t *testing.T) {
	list := complaintsOf(cluster.Node{Alive: true, Drained: true}, &condition{answers: true, Damage: []string{"a block"}})
	if !strings.Contains(list[0].Do, "drains itself") {
		t.Error(list)
	}
}

// TestALostGroupGetsOneAdvice: without a leader, forgetting a member replaces none, and no waiting fills a new one.
func TestALostGroupGetsOneAdvice(t *testing.T) {
	said := map[uint64][]cluster.GroupMember{1: {{Group: 7, Term: 2, Voters: []uint64{1, 2}}}, 3: {{Group: 7}}}
	g := viewGroup(7, cluster.GroupWish{Members: []uint64{1, 2, 3}, Size: 5, Reachable: 5}, said, map[uint64]bool{1: true, 2: false, 3: true})
	if list := g.complaints(func(node uint64) string { return fmt.Sprint(node) }, 1); len(list) != 1 || !strings.Contains(list[0].Do, "recover_group 7") {
		t.Error(list)
	}
}

// TestALostEtcdIsNotOnlyWaitedFor: without it, no lost node is ever shown as down, and no group as lost.
func TestALostEtcdIsNotOnlyWaitedFor(t *testing.T) {
	list := complaintsOf(cluster.Node{Alive: true}, &condition{answers: true, Metadata: "no answer"})
	if len(list) != 1 || !strings.Contains(list[0].Do, "Nodes that are lost for good") {
		t.Error(list)
	}
}

func TestDeclarationsWaitForMostNodes(t *testing.T) {
	up, down := cluster.Node{Holds: true, Alive: true}, cluster.Node{Holds: true}
	for name, c := range map[string]struct {
		nodes []cluster.Node
		want  int
	}{
		"two of three":            {[]cluster.Node{up, down, down}, 1},
		"frontends do not help":   {[]cluster.Node{up, down, down, {Alive: true}, {Alive: true}}, 1},
		"half":                    {[]cluster.Node{up, down}, 0},
		"frontends do not hinder": {[]cluster.Node{up, {}, {}}, 0},
	} {
		if list := mostDown(c.nodes); len(list) != c.want {
			t.Errorf("%s: %v", name, list)
		}
	}
}

// TestACopyThatDoesNotFitIsNotWaitedFor. Its node has much free space between two attempts.
func TestACopyThatDoesNotFitIsNotWaitedFor(t *testing.T) {
	voters := []uint64{1, 2}
	leader := cluster.GroupMember{Group: 7, Term: 1, Leader: 1, Voters: voters, Learners: []uint64{3}}
	said := map[uint64][]cluster.GroupMember{1: {leader}, 2: {leader}, 3: {{Group: 7}}}
	for short, advice := range map[uint64]string{2: "wait;", 3: "3 may have too little disk space"} {
		g := viewGroup(7, cluster.GroupWish{Members: []uint64{1, 2, 3}}, said, map[uint64]bool{1: true, 2: true, 3: true})
		g.recordDisks(map[uint64]*condition{short: {Low: []string{"disk"}}})
		if list := g.complaints(func(node uint64) string { return fmt.Sprint(node) }, 1); len(list) != 1 || !strings.HasPrefix(list[0].Do, advice) {
			t.Errorf("node %d is short of space: %v", short, list)
		}
	}
}

func TestAFullDiskIsNotCalledDamaged(t *testing.T) {
	list := complaintsOf(cluster.Node{Alive: true}, &condition{answers: true, Damage: []string{"group 7: " + oplog.ErrOutdated.Error()}})
	if len(list) != 1 || strings.Contains(list[0].What, "damaged") || list[0].Do != remedies["disk"] {
		t.Error(list)
	}
}
