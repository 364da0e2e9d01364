package clustered

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
)

// Frontends that an autoscaler has removed never return, and nobody is there to forget them. With Options.ForgetAfter the controller does,
// if they have no group and no member of etcd. That takes format.V3, in which one that returns after all gets its number back.

// departuresEvery is how often departed frontends are looked for.
const departuresEvery = time.Second

// ErrRejoin is passed to Options.Anew when a running frontend was forgotten. It is to be restarted with its directory.
var ErrRejoin = errors.New("the cluster has forgotten this frontend while it was frozen or cut off: it joins again")

// departures holds since when each frontend has been departed. A restart makes it another key. owner: Node.watchFrontends
type departures map[membership.Node]time.Time

// watchFrontends forgets departed frontends until ctx ends. Every node keeps the times, since it may become the controller.
func (n *Node) watchFrontends(ctx context.Context) {
	var since departures
	for tick := time.Tick(departuresEvery); ; {
		select {
		case now := <-tick:
			since = n.forgetFrontends(ctx, since, now)
		case <-ctx.Done():
			return
		}
	}
}

// forgetFrontends forgets those whose time is over, and returns the departures for the next call.
func (n *Node) forgetFrontends(ctx context.Context, before departures, now time.Time) departures {
	v, since := n.registry.View(), departures{}
	acts := n.ForgetAfter > 0 && v.Controller == n.Self.ID && v.Format >= format.V3
	for id, node := range v.Nodes {
		if !v.Departed(id) || n.living.reachable(id) {
			continue
		}
		since[node] = now // also after an attempt, so that a member of etcd is not looked up every time
		at, seen := before[node]
		if !seen {
			continue
		}
		if !acts || now.Sub(at) < n.ForgetAfter {
			since[node] = at
		} else if err := n.forgetFrontend(ctx, v, id); err != nil && ctx.Err() == nil {
			n.Logger.Warn().Err(err).Str("name", node.Name).Msg("a departed frontend is not forgotten yet")
		}
	}
	return since
}

// forgetFrontend forgets a departed frontend, unless it has a member of etcd.
func (n *Node) forgetFrontend(ctx context.Context, v *membership.View, id uint64) error {
	ctx, cancel := context.WithTimeout(ctx, openLeast)
	defer cancel()
	name := v.Nodes[id].Name
	etcd, err := n.client.MemberList(ctx)
	if err != nil || slices.ContainsFunc(etcd.Members, memberOf(v, name)) {
		return err
	}
	if err := n.registry.ForgetDeparted(ctx, v, id); err != nil {
		return err
	}
	n.Logger.Info().Uint64("forgotten", id).Str("name", name).Msg("a departed frontend was forgotten")
	return nil
}

// forgotten is called when this node finds that it no longer belongs to the cluster. It rejoins only if the controller may have removed it.
func (n *Node) forgotten(why error) {
	v := n.registry.View()
	if _, replaced := v.Namesake(n.Self); n.ForgetAfter > 0 && n.Frontend && n.Embed == nil && v.Format >= format.V3 && !replaced {
		n.Anew(ErrRejoin)
		return
	}
	n.Logs.Fatal(why)
}
