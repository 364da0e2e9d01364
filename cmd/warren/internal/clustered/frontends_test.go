package clustered

import (
	"errors"
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// joined adds a node to the cluster of n.
func joined(t *testing.T, n *Node, node membership.Node) membership.Node {
	t.Helper()
	node.UUID, node.Knows = node.Name, format.V3
	node.Life++
	node, err := n.registry.Join(t.Context(), node)
	must(t, err)
	return node
}

func TestOnlyFrontendsWithoutDataAreForgotten(t *testing.T) {
	n, ctx := starting(t, startEtcd(t), "self"), t.Context()
	n.Self, n.living, n.ForgetAfter = joined(t, n, membership.Node{Name: "self", Backend: true}), newLiveness(1), time.Minute
	must(t, n.registry.Control(ctx, n.Self.ID))
	nodes := map[string]membership.Node{}
	for _, name := range []string{"gone", "backend", "alive", "connected", "member", "former", "etcd", "restarted"} {
		nodes[name] = joined(t, n, membership.Node{Name: name, Backend: name == "backend"})
	}
	must(t, n.registry.Live(ctx, nodes["alive"]))
	n.living.reached(nodes["connected"].ID, true)
	must(t, n.registry.Place(ctx, n.registry.View(), map[uint64]membership.Group{1: {Members: []uint64{1, nodes["member"].ID}, Former: []uint64{nodes["former"].ID}}}))

	now := time.Now()
	since := n.forgetFrontends(ctx, nil, now)
	after := func(when string, d time.Duration, forgotten string) {
		t.Helper()
		now = now.Add(d)
		since = n.forgetFrontends(ctx, since, now)
		for name := range nodes {
			if is := n.registry.View().Identify(name) == 0; is != (name == forgotten) {
				t.Fatalf("%s: node %q is forgotten: %v", when, name, is)
			}
		}
		delete(nodes, forgotten)
	}
	after("in format 2", time.Hour, "")
	must(t, n.registry.Finalise(ctx, format.V3))
	n.ForgetAfter = 0
	after("turned off", time.Hour, "")
	n.ForgetAfter = time.Minute
	joined(t, n, nodes["restarted"])
	after("turned on", 0, "gone")
	after("too early", 59*time.Second, "")
	after("in time", time.Second, "restarted")

	stale, back := n.registry.View(), nodes["connected"]
	joined(t, n, back)
	if err := n.forgetFrontend(ctx, stale, back.ID); !errors.Is(err, meta.ErrConflict) {
		t.Errorf("forgetting one that has just started: %v", err)
	}
}

// TestAForgottenFrontendRejoins, unless its name is taken. It does not take itself for a copy.
func TestAForgottenFrontendRejoins(t *testing.T) {
	registry, err := membership.Open(t.Context(), meta.NewMemory(nil, 0))
	must(t, err)
	var ended error
	n := &Node{registry: registry, Options: Options{Frontend: true, Anew: func(why error) { ended = why }}}
	n.Logs.Fatal = n.Anew
	n.Self = joined(t, n, membership.Node{Name: "front", Begins: format.V3})
	must(t, registry.Forget(t.Context(), n.Self.ID))
	if err := registry.Mark(t.Context(), n.Self, 2); !errors.Is(err, membership.ErrForgotten) {
		t.Errorf("its mark: %v", err)
	}
	if n.forgotten(membership.ErrForgotten); !errors.Is(ended, membership.ErrForgotten) {
		t.Errorf("forgotten by an operator: %v", ended)
	}
	n.ForgetAfter = time.Minute
	if n.forgotten(membership.ErrForgotten); !errors.Is(ended, ErrRejoin) {
		t.Errorf("forgotten: %v", ended)
	}
	_, err = registry.Join(t.Context(), membership.Node{Name: "front", UUID: "other"})
	must(t, err)
	if n.forgotten(membership.ErrForgotten); !errors.Is(ended, membership.ErrForgotten) {
		t.Errorf("replaced: %v", ended)
	}
}
