package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// scene is a cluster with one group, 7, and a durable queue in it. Node 1 is the one that is asked.
type scene struct {
	nodes               []uint64 // that belong to the cluster. Default 1, 2 and 3
	down, mute, drained []uint64
	wish                cluster.GroupWish
	said                map[uint64]cluster.GroupMember
	found               map[uint64]error // by node: damage that only a read of its copy finds, or a timeout
	queueType           string
}

// request makes a request to node 1, about the group or node 3.
func (c scene) request(t *testing.T) *request {
	t.Helper()
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{
		Node: 1, DefaultQueueType: c.queueType, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 7 },
	})
	if err == nil {
		_, err = editor.PutVHost(t.Context(), "/", nil)
	}
	if err == nil {
		_, err = editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, topology.Unlimited("test"), nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	if c.nodes == nil {
		c.nodes = []uint64{1, 2, 3}
	}
	nodes := api.Each(c.nodes, func(id uint64) cluster.Node {
		return cluster.Node{ID: id, Name: fmt.Sprint("n", id), Holds: true, Alive: !slices.Contains(c.down, id), Drained: slices.Contains(c.drained, id)}
	})
	apis := map[uint64]*API{}
	for _, id := range c.nodes {
		damage := map[uint64]error{}
		apis[id] = New(cluster.NewSelf(cluster.Broker{Editor: editor, Damage: func() map[uint64]error { return damage }, Nodes: &cluster.Cluster{
			Self: id, Nodes: func() []cluster.Node { return nodes },
			Wanted: func() map[uint64]cluster.GroupWish { return map[uint64]cluster.GroupWish{7: c.wish} },
			Forget: func(context.Context, uint64) error { return nil },
			ReadCopy: func(_ context.Context, group, _ uint64) error {
				if err := c.found[id]; err == nil || errors.Is(err, context.DeadlineExceeded) {
					return err
				}
				damage[group] = c.found[id]
				return nil
			},
			Groups: func() []cluster.GroupMember {
				if m, open := c.said[id]; open {
					m.Group = 7
					return []cluster.GroupMember{m}
				}
				return nil
			},
			Ask: func(ctx context.Context, node uint64, question []byte) ([]byte, error) {
				if said, ok := apis[node].Answer(ctx, question); ok && !slices.Contains(c.mute, node) {
					return said, nil
				}
				return nil, cluster.ErrNoAnswer
			},
		}}))
	}
	values := map[string]string{"group": "7", "node": "n3"}
	q, authority := &api.Request{HTTP: httptest.NewRequest(http.MethodGet, "/", nil), Values: values}, &auth.Authority{Catalog: editor.Catalog}
	q.HTTP.SetBasicAuth(authority.Operator())
	if f := q.Authorise(authority, api.Administrator); f != nil {
		t.Fatal(f)
	}
	return &request{q, apis[1]}
}

// refusal is why a request has failed, "" if it has not.
func refusal(_ *api.Answer, err error) string {
	if f, is := errors.AsType[*api.Failure](err); is {
		return fmt.Sprint(f.Reason, f.Body)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// TestANodeIsCriticalIfTheOthersAreNoMajority, whatever the type of the queues, and however far its own copy is.
func TestANodeIsCriticalIfTheOthersAreNoMajority(t *testing.T) {
	voters := []uint64{1, 2, 3}
	at := func(last uint64) cluster.GroupMember {
		return cluster.GroupMember{Leader: 2, Term: 5, Voters: voters, Last: last}
	}
	all := map[uint64]cluster.GroupMember{1: at(5000), 2: at(5000), 3: at(5000)}
	behind := map[uint64]cluster.GroupMember{1: at(100), 2: at(5000), 3: at(5000)}
	for _, c := range []struct {
		what     string
		scene    scene
		critical bool
	}{
		{"all run", scene{said: all}, false},
		{"another is down", scene{said: all, down: []uint64{3}}, true},
		{"another does not answer", scene{said: all, mute: []uint64{3}}, true},
		{"it is behind", scene{said: behind}, false},
		{"it is behind, and another is down", scene{said: behind, down: []uint64{3}}, true},
		{"it is drained", scene{said: all, drained: []uint64{1}}, false},
		{"another is drained", scene{said: all, drained: []uint64{3}}, true},
	} {
		c.scene.wish = cluster.GroupWish{Members: voters, Size: 3, Reachable: 3}
		for _, c.scene.queueType = range []string{"quorum", "classic"} {
			if said := refusal(c.scene.request(t).checkCritical()); strings.Contains(said, "queue 'q'") != c.critical {
				t.Errorf("%s, with a %s queue: %q", c.what, c.scene.queueType, said)
			}
		}
	}
}

// TestNoNodeWaitsForEverForClassicQueues: their group always needs it if it has fewer than three members, and in RabbitMQ they hold up no node.
func TestNoNodeWaitsForEverForClassicQueues(t *testing.T) {
	voters := []uint64{1, 2}
	member := cluster.GroupMember{Leader: 2, Term: 5, Voters: voters}
	c := scene{nodes: voters, wish: cluster.GroupWish{Members: voters, Size: 3, Reachable: 1}, said: map[uint64]cluster.GroupMember{1: member, 2: member}}
	for _, c.queueType = range []string{"quorum", "classic"} {
		if said := refusal(c.request(t).checkCritical()); (said == "") != (c.queueType == "classic") {
			t.Errorf("with a %s queue: %q", c.queueType, said)
		}
	}
}

// TestAForgottenVoterIsNoReplica: it stays a voter until the node that takes its place has everything.
func TestAForgottenVoterIsNoReplica(t *testing.T) {
	for voter, reached := range map[uint64]bool{3: false, 4: true} {
		c := scene{
			nodes: []uint64{1, 2, 4}, wish: cluster.GroupWish{Members: []uint64{1, 2, 4}, Size: 3, Reachable: 3},
			said: map[uint64]cluster.GroupMember{1: {Voters: []uint64{1, 2, voter}}},
		}
		if said := refusal(c.request(t).checkTarget()); (said == "") != reached {
			t.Errorf("with voter %d: %q", voter, said)
		}
	}
}

// TestTheLastCopyIsNotForgotten, also if other nodes were given the places of those that were forgotten before: without a majority nobody fills them.
func TestTheLastCopyIsNotForgotten(t *testing.T) {
	blank := map[uint64]cluster.GroupMember{1: {}, 2: {}}
	for _, c := range []struct {
		what    string
		scene   scene
		members []uint64
		refused bool
	}{
		{"the others have nothing", scene{said: blank, down: []uint64{3}}, []uint64{1, 2, 3}, true},
		{"the others are forgotten", scene{down: []uint64{3}}, []uint64{3, 4, 5}, true},
		{"another does not say what it has", scene{said: blank, down: []uint64{3}, mute: []uint64{2}}, []uint64{1, 2, 3}, true},
		{"another has a copy", scene{said: map[uint64]cluster.GroupMember{1: {}, 2: {Voters: []uint64{2, 3, 4}}}, down: []uint64{3}}, []uint64{1, 2, 3}, false},
		{"another is down, and may have one", scene{said: blank, down: []uint64{2, 3}}, []uint64{1, 2, 3}, false},
		{"it is no member", scene{said: blank, down: []uint64{3}}, []uint64{1, 2}, false},
	} {
		c.scene.wish = cluster.GroupWish{Members: c.members, Size: 3, Reachable: 3}
		if said := refusal(c.scene.request(t).forgetNode()); strings.Contains(said, "group 7") != c.refused {
			t.Errorf("%s: %q", c.what, said)
		}
	}
}

// TestAnEarlierRecoveryIsNotTakenForThisOne: the group remembers for good with whose copy it has gone on.
func TestAnEarlierRecoveryIsNotTakenForThisOne(t *testing.T) {
	wish := cluster.GroupWish{Members: []uint64{2, 3, 4}, Size: 3, Reachable: 3, Era: 1, Kept: 2}
	c := scene{nodes: []uint64{1, 2, 3, 4}, down: []uint64{3, 4}, mute: []uint64{2}, wish: wish}
	if said := refusal(c.request(t).recoverGroup()); !strings.Contains(said, "do not answer") {
		t.Errorf("the node that was kept does not answer: %q", said)
	}
	c.mute = nil
	if said := refusal(c.request(t).giveUpGroup()); !strings.Contains(said, "--force") {
		t.Errorf("it has no copy any more: %q", said)
	}
	c.wish.Alone = 2
	if said := refusal(c.request(t).recoverGroup()); said != "" {
		t.Errorf("it is about to go on: %q", said)
	}
}

func TestANodeOutsideAGroupCountsOnlyItsVoters(t *testing.T) {
	members := []uint64{2, 3, 4}
	for voters, reached := range map[int]bool{2: false, 3: true} {
		c := scene{
			nodes: []uint64{1, 2, 3, 4}, wish: cluster.GroupWish{Members: members, Size: 3, Reachable: 3},
			said: map[uint64]cluster.GroupMember{2: {Leader: 2, Voters: members[:voters]}},
		}
		if said := refusal(c.request(t).checkTarget()); (said == "") != reached {
			t.Errorf("with %d voters: %q", voters, said)
		}
	}
}

// TestTheSourceOfAnInterruptedMoveCounts, although the group's record lists only the target, which has received nothing.
func TestTheSourceOfAnInterruptedMoveCounts(t *testing.T) {
	c := scene{mute: []uint64{3}, wish: cluster.GroupWish{Members: []uint64{2}, Size: 1, Reachable: 1, Alone: 3}, said: map[uint64]cluster.GroupMember{2: {}}}
	check := func(refused, advice string) {
		t.Helper()
		q := c.request(t)
		if said := refusal(q.giveUpGroup()); !strings.Contains(said, refused) {
			t.Errorf("give_up_group says %q, want %q", said, refused)
		}
		if first := q.groupViews(t.Context())[0].complaints(q.Names(), 1)[0]; !strings.Contains(first.Do, advice) {
			t.Errorf("the doctor says %+v, want %q", first, advice)
		}
	}
	check("not known to be dead: n3", "start the nodes that hold it: n3")
	c.mute, c.down = nil, c.mute
	check("without n3", "start n3")
}

// TestAnEmptyMemberDoesNotHideTheVoters: it learns the term from a heartbeat, long before it has a copy.
func TestAnEmptyMemberDoesNotHideTheVoters(t *testing.T) {
	voter := cluster.GroupMember{Term: 5, Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}
	for _, term := range []uint64{5, 6} {
		q := scene{
			nodes: []uint64{1, 2, 3, 4}, down: []uint64{3}, wish: cluster.GroupWish{Members: []uint64{1, 2, 4}, Size: 3, Reachable: 3},
			said: map[uint64]cluster.GroupMember{1: voter, 2: voter, 4: {Term: term}},
		}.request(t)
		for range 50 { // reports are merged in any order
			if said := refusal(q.recoverGroup()); !strings.Contains(said, "most members of group 7 are running") {
				t.Fatalf("in term %d: %q", term, said)
			}
		}
	}
}

// TestFormerMembersCountUntilAnotherHasACopy: all voters failed after the record was rewritten, and 5 and 6 were forgotten since.
func TestFormerMembersCountUntilAnotherHasACopy(t *testing.T) {
	c := scene{
		nodes: []uint64{1, 2, 3, 4}, mute: []uint64{3}, said: map[uint64]cluster.GroupMember{1: {}, 2: {}, 4: {}},
		wish: cluster.GroupWish{Members: []uint64{1, 2, 4}, Former: []uint64{3, 5, 6}, Size: 3, Reachable: 3},
	}
	check := func(said, want string) {
		t.Helper()
		if !strings.Contains(said, want) {
			t.Errorf("%q, want %q", said, want)
		}
	}
	advice := func(q *request) string { return q.groupViews(t.Context())[0].complaints(q.Names(), 1)[0].Do }
	check(refusal(c.request(t).giveUpGroup()), "not known to be dead: n3")
	check(advice(c.request(t)), "start the nodes that hold it: n3")
	c.mute, c.down = nil, c.mute
	check(advice(c.request(t)), "start n3;")
	check(refusal(c.request(t).forgetNode()), "no other node shows a copy")
}
