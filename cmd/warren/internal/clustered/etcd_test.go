package clustered

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/membership"
)

// TestANewMemberSaysWhomItWaitsFor: the node that gave it its certificate may have died since, or lost its majority.
func TestANewMemberSaysWhomItWaitsFor(t *testing.T) {
	if !etcdmeta.CanEmbed {
		t.Skip("this build has no etcd")
	}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	url := "http://" + silent.Addr().String()
	ctx, cancel := context.WithTimeout(t.Context(), 4*openLeast)
	defer cancel()
	var said atomic.Bool
	logger := zerolog.New(zerolog.TestWriter{T: t}).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, text string) {
		if strings.Contains(text, url) {
			said.Store(true)
			cancel()
		}
	}))
	n := newNode(Options{Embed: &etcdmeta.EmbedOptions{Dir: t.TempDir()}, Grow: []string{url}, Logger: logger})
	if err := n.embed(ctx); err == nil || !said.Load() {
		t.Errorf("it has waited without a word, until: %v", err)
	}
}

// TestARefusedNodeHasNoVote: it would be missing from the quorum, and a cluster of one could not even forget it.
func TestARefusedNodeHasNoVote(t *testing.T) {
	etcd := startEtcd(t)
	first := starting(t, etcd, "first")
	lost, err := first.join(t.Context(), membership.Node{UUID: "lost", Name: "second"})
	must(t, err)
	must(t, first.registry.Place(t.Context(), first.registry.View(), map[uint64]membership.Group{1: {Members: []uint64{lost.ID}}}))

	member := memberOptions(t, "second", etcdmeta.EmbedOptions{})
	n := unopened(t, []string{member.ClientURL}, "second")
	n.Embed, n.Grow = &member, etcd
	uuid, err := n.identify(t.Context())
	must(t, err)
	must(t, n.openEtcd(t.Context()))
	err = n.register(t.Context(), uuid)
	if learner, _ := n.etcd.Learner(); !learner || err == nil || !strings.Contains(err.Error(), "give this one another name") {
		t.Fatalf("it is a learner: %v; %v", learner, err)
	}
	n.Name = "third"
	must(t, n.register(t.Context(), uuid))
	if learner, _ := n.etcd.Learner(); learner {
		t.Error("it has joined, and has no vote")
	}
}

// TestANodeWithoutGroupsBeginsNoSecondCluster when it has lost the data of its member of etcd. A frontend may be the first node.
func TestANodeWithoutGroupsBeginsNoSecondCluster(t *testing.T) {
	n := starting(t, startEtcd(t), "frontend")
	uuid, err := n.identify(t.Context())
	must(t, err)
	again := newNode(n.Options)
	again.Embed = &etcdmeta.EmbedOptions{Dir: t.TempDir()}
	must(t, again.checkMember(t.Context())) // it has not joined yet
	must(t, n.register(t.Context(), uuid))
	if err := again.checkMember(t.Context()); err == nil || !strings.Contains(err.Error(), "has no data of etcd") {
		t.Errorf("it starts an empty member: %v", err)
	}
}

// slowEtcd takes its time for each read. Its answer is a refusal, which ends the attempts before a watch is needed.
type slowEtcd struct {
	clientv3.KV
	takes time.Duration
}

func (e slowEtcd) Get(ctx context.Context, _ string, _ ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	select {
	case <-time.After(e.takes):
		return nil, rpctypes.ErrPermissionDenied
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestAStartWaitsForASlowReadOfTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		n := newNode(Options{})
		n.client = &clientv3.Client{KV: slowEtcd{takes: 3 * time.Minute}}
		if _, err := n.openPart(ctx, "meta/", &etcdmeta.Store{}); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("no attempt has waited for the answer: %v", err)
		}
	})
}

// misnamed returns a node with a member of etcd, and one whose member has since started under another name. Both have joined.
func misnamed(t *testing.T, as string) (first, second *Node) {
	t.Helper()
	start := func(name string, member etcdmeta.EmbedOptions, grow ...string) *Node {
		n := unopened(t, []string{member.ClientURL}, name)
		n.Embed, n.Grow = &member, grow
		uuid, err := n.identify(t.Context())
		must(t, err)
		must(t, n.openEtcd(t.Context()))
		must(t, n.register(t.Context(), uuid))
		return n
	}
	first = start("first", memberOptions(t, "first", etcdmeta.EmbedOptions{}))
	second = start("second", memberOptions(t, as, etcdmeta.EmbedOptions{}), first.Endpoints...)
	_, err := first.registry.Await(t.Context(), func(v *membership.View) bool { return len(v.Nodes) == 2 })
	must(t, err)
	return first, second
}

// TestAMemberOfEtcdIsKnownByItsNode, whatever it is called: it takes the name of the settings before the node may be refused for it.
func TestAMemberOfEtcdIsKnownByItsNode(t *testing.T) {
	first, second := misnamed(t, "typo")
	ctx := t.Context()
	if urls := first.EmbeddedURLs(ctx); len(urls) != 2 {
		t.Errorf("nodes are sent to %v", urls)
	}
	if found, err := first.forgetRest(ctx, "typo", true); found || err != nil {
		t.Fatalf("the member of a node passes for a leftover: %v", err)
	}
	must(t, first.forgetFrontend(ctx, first.registry.View(), second.Self.ID))
	if len(first.registry.View().Nodes) != 2 {
		t.Fatal("a frontend with a member is forgotten by itself")
	}
	stateless := starting(t, first.Endpoints, "second")
	uuid, err := stateless.identify(ctx)
	must(t, err)
	if err := stateless.register(ctx, uuid); err == nil || !strings.Contains(err.Error(), "forget_cluster_node second") {
		t.Fatalf("a node is replaced, and its member stays: %v", err)
	}
	must(t, stateless.forget(ctx, second.Self.ID))
	list, err := first.client.MemberList(ctx)
	if must(t, err); len(list.Members) != 1 || list.Members[0].Name != "first" {
		t.Errorf("etcd has the members %v", list.Members)
	}
	must(t, stateless.register(ctx, uuid))
}
