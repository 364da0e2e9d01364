package clustered

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/etcdmeta"
	"github.com/warrenmq/warren/cluster/hosts"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
)

// A lease is long, so that a node survives a pause. But the clients of a node whose process has died reconnect elsewhere immediately, and
// need what it held: the names of their exclusive queues, and their messages. So other nodes revoke its lease early if two signs agree: its
// address refuses connections (hosts.Probe), and it has stopped renewing the lease.
const (
	// renewEvery is how often a node renews its lease, and checks for dead nodes. Nodes of format.V2 renew theirs less often.
	renewEvery = 500 * time.Millisecond
	// deadAfter is how long a node must have failed to renew its lease.
	deadAfter = 2 * time.Second
	// probeTime is how long a node's machine has to refuse a connection. It covers the wait for a DNS that is late, and a silent address.
	probeTime = renewEvery
	// outageAfter is how long etcd must be silent to count as having been away. Replacing its dead leader takes less.
	outageAfter = 4 * time.Second
)

// outages tracks the gaps between this node's renewals. owner: Node.watchLeases
type outages struct{ answered, ended time.Time }

// renewed records a renewal, and reports whether the other nodes have had time to reconnect since the last outage.
func (o *outages) renewed(now time.Time) (settled bool) {
	if !o.answered.IsZero() && now.Sub(o.answered) > outageAfter {
		o.ended = now
	}
	o.answered = now
	return now.Sub(o.ended) >= etcdmeta.ReconnectTime
}

// watchLeases renews this node's lease and ends those of dead nodes, until ctx ends.
func (n *Node) watchLeases(ctx context.Context) {
	every := time.NewTicker(renewEvery)
	defer every.Stop()
	var etcd outages
	for {
		select {
		case <-every.C:
		case <-ctx.Done():
			return
		}
		short, cancel := context.WithTimeout(ctx, deadAfter/2)
		if v := n.registry.View(); n.metadata.Renew(short) == nil && etcd.renewed(time.Now()) && v.Format >= format.V3 {
			var probes sync.WaitGroup
			for id := range v.Alive {
				if id != n.Self.ID && !n.living.reachable(id) {
					probes.Go(func() { n.endIfDead(short, v.Nodes[id]) })
				}
			}
			probes.Wait()
		}
		cancel()
	}
}

// endIfDead ends the lease of a node to which there is no connection, if it has died.
func (n *Node) endIfDead(ctx context.Context, other membership.Node) {
	err := hosts.Probe(ctx, other.Address, probeTime)
	if errors.Is(err, syscall.ECONNREFUSED) && n.nodesPart.EndLease(ctx, membership.AliveKey(other.ID), deadAfter) {
		n.Logger.Warn().Str("node", other.Name).Msg("a node has died: nobody listens at its address, and it does not renew its lease, which is ended now")
	}
}

// endLeftovers revokes, at a start or reset, the leases that ran out while no node was there to expire them. If another node still
// listens, only this node's old lease is revoked: etcd may have just returned, and the rest may only be out of reach from here. If a step
// fails, the lease is expired later.
func (n *Node) endLeftovers(ctx context.Context, uuid string) {
	ctx, cancel := context.WithTimeout(ctx, openLeast)
	defer cancel()
	var checks sync.WaitGroup
	v := n.registry.View()
	watched := sync.OnceValue(func() bool { return anotherListens(v, uuid) })
	for id := range v.Alive {
		checks.Go(func() {
			key, of := membership.AliveKey(id), v.Nodes[id]
			if n.nodesPart.Overdue(ctx, key) && (of.UUID == uuid || !watched()) && n.nodesPart.EndLease(ctx, key, time.Second) {
				_ = errors.Join(n.nodesPart.CatchUp(ctx), n.metadata.Store.CatchUp(ctx))
			}
		})
	}
	checks.Wait()
}

// anotherListens reports whether a node with a lease, other than the given one, accepts connections.
func anotherListens(v *membership.View, uuid string) bool {
	var found atomic.Bool
	var dials sync.WaitGroup
	for id := range v.Alive {
		dials.Go(func() {
			if of := v.Nodes[id]; of.UUID != uuid && hosts.Listens(of.Address) {
				found.Store(true)
			}
		})
	}
	dials.Wait()
	return found.Load()
}

// nodesExpire reports whether all nodes expire each other's leases, as they do from format.V3 on. For a new cluster it anticipates adopt.
func (n *Node) nodesExpire(ctx context.Context) (bool, error) {
	response, err := n.client.Get(ctx, n.Prefix+membersPart, clientv3.WithPrefix())
	if err != nil {
		return false, err
	}
	records := map[string][]byte{}
	for _, kv := range response.Kvs {
		records[strings.TrimPrefix(string(kv.Key), n.Prefix+membersPart)] = kv.Value
	}
	if inForce := membership.FormatOf(records); inForce != 0 || n.Local == nil { // a node that departs has no store open
		return inForce >= format.V3, nil
	}
	own, _, err := n.Local.Load(ctx, nil)
	return len(own) == 0 || n.Directory.Format() >= format.V3, err
}
