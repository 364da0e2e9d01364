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

// Stored returns the cluster's groups, and its metadata at a revision, without ephemeral pairs. They include every change that was
// acknowledged to a client. If etcd answers, they include the others too: nodes seal with a vhost's new key as soon as they see it.
func (n *Node) Stored() (groups []uint64, metadata []meta.KV, revision int64, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime)
	defer cancel()
	_ = n.metadata.CatchUp(ctx) // a backup must be possible without etcd
	if !n.current.Holds() && !n.current.rights.Wait(nil, rights.Lasts) {
		return nil, nil, 0, errors.New("it cannot know whether its metadata are the newest: warren doctor says which nodes do not answer")
	}
	pairs, revision, err := n.metadata.Load(context.Background(), nil) // it only reads the mirror
	return slices.Sorted(maps.Keys(n.registry.View().Groups)), slices.DeleteFunc(pairs, func(kv meta.KV) bool { return kv.Life != 0 }), revision, err
}
