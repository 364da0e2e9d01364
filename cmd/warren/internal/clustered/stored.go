package clustered

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/warrenmq/warren/cluster/rights"
	"github.com/warrenmq/warren/store/meta"
)

// Holders returns the names of the other live nodes that hold groups.
func (n *Node) Holders() (names []string) {
	v := n.registry.View()
	for _, id := range slices.Sorted(maps.Keys(v.Nodes)) {
		if id != n.Self.ID && v.Nodes[id].Backend && v.Alive[id] {
			names = append(names, v.Nodes[id].Name)
		}
	}
	return names
}

// AllAlive reports whether no node that holds groups is down.
func (n *Node) AllAlive() bool {
	v := n.registry.View()
	for id, node := range v.Nodes {
		if node.Backend && !v.Alive[id] {
			return false
		}
	}
	return true
}

// Stored returns the cluster's groups, and its metadata without ephemeral pairs. They include every change that was acknowledged to a
// client, and possibly more.
func (n *Node) Stored() (groups []uint64, metadata []meta.KV, err error) {
	if !n.current.Holds() && !n.current.rights.Wait(nil, rights.Lasts) {
		return nil, nil, errors.New("it cannot know whether its metadata are the newest: warren doctor says which nodes do not answer")
	}
	pairs, _, err := n.metadata.Load(context.Background(), nil) // it only reads the mirror
	return slices.Sorted(maps.Keys(n.registry.View().Groups)), slices.DeleteFunc(pairs, func(kv meta.KV) bool { return kv.Life != 0 }), err
}
