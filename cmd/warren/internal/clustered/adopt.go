package clustered

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// A single broker has its metadata on its own disk, and groups of one member that know it as node 1. It can become the first node of a
// cluster: its metadata is copied, and its groups gain members like any others.

// foundingFile has the identity of such a broker until it has joined. Without it, the broker would pass for a node of the first release,
// which has no witness either.
const foundingFile = "founding"

// register calls enter. A single broker stays so if another node has founded the cluster, even at the last moment or while it was down.
func (n *Node) register(ctx context.Context, uuid string) error {
	founding := filepath.Join(n.Dir, foundingFile)
	founder, _ := os.ReadFile(founding) // if it cannot be read, the identity stays
	alone := !Known(n.Dir) || string(founder) == uuid && !hasWitness(n.Dir)
	err := n.enter(ctx, uuid)
	if err == nil {
		return os.RemoveAll(founding)
	}
	if v := n.registry.View(); !alone || len(v.Nodes) == 0 || v.Number(uuid) != 0 {
		return err
	}
	return errors.Join(fmt.Errorf("%s %w", n.Dir, errNotFirst), os.RemoveAll(filepath.Join(n.Dir, IdentityFile)), os.RemoveAll(founding))
}

// adopt copies the metadata of a former single broker if the cluster is new, and fails if it is not. It returns the initial format of a new
// cluster: that of such a broker, else the newest. brings reports whether this is such a broker.
func (n *Node) adopt(ctx context.Context, uuid string) (begins format.Version, brings bool, err error) {
	pairs, _, err := n.Local.Load(ctx, nil)
	if err != nil || len(pairs) == 0 {
		return format.Newest, false, err
	}
	if err := n.bring(ctx, uuid, pairs); err != nil {
		return begins, true, err
	}
	return n.Directory.Format(), true, n.placeOwn(ctx)
}

// placeOwn registers the broker's groups with a new cluster. There are more than two if it was restored from the backup of a cluster.
func (n *Node) placeOwn(ctx context.Context) error {
	v := n.registry.View()
	if len(v.Nodes) > 0 {
		return nil
	}
	ids, err := entries.Groups(n.Logs.Store.DB)
	if err != nil {
		return err
	}
	groups := map[uint64]membership.Group{}
	for _, id := range ids {
		if _, placed := v.Groups[id]; !placed { // an interrupted start may have placed only some
			groups[id] = membership.Group{Members: []uint64{aloneNode}, First: []uint64{aloneNode}}
		}
	}
	if len(groups) == 0 {
		return nil
	}
	if err := n.registry.Place(ctx, v, groups); err != nil {
		return fmt.Errorf("placing the groups that the broker has: %w", err)
	}
	return nil
}

// aloneNode is the node number of a single broker.
const aloneNode = 1

// errNotFirst is wrapped with the path of a data directory before it.
var errNotFirst = errors.New("holds the messages of a broker that was alone: it can begin a cluster, and not join one that has nodes already; " +
	"start it alone as before, or join with an empty data directory")

// bring copies the metadata to a cluster that has none. From then on the broker cannot start alone.
func (n *Node) bring(ctx context.Context, uuid string, pairs []meta.KV) error {
	v := n.registry.View()
	if v.Number(uuid) != 0 {
		return nil
	}
	if len(v.Nodes) > 0 {
		return fmt.Errorf("%s %w", n.Dir, errNotFirst)
	}
	there, _, err := n.metadata.Load(ctx, nil)
	if err != nil {
		return err
	}
	missing, ours := lacking(there, pairs)
	if !ours {
		return fmt.Errorf("etcd has metadata under %s, and %s has its own: one of them has to go", n.Prefix, n.Dir)
	}
	for some := range slices.Chunk(missing, copyPairs) {
		if err := n.copy(ctx, some); err != nil {
			return err
		}
	}
	n.Logger.Info().Int("pairs", len(missing)).Msg("the metadata was copied to etcd")
	if !Known(n.Dir) {
		if err := authority.WriteFile(filepath.Join(n.Dir, foundingFile), []byte(uuid)); err != nil {
			return err
		}
	}
	return keepIdentity(n.Dir, uuid) // last, so that the broker starts alone after a copy that failed or was killed
}

// copyPairs is how many pairs are copied at a time. etcd times a request out after some seconds, even while it is working on it.
const copyPairs = 2000

// copy writes pairs that must not exist yet.
func (n *Node) copy(ctx context.Context, pairs []meta.KV) error {
	t := meta.Txn{}
	for _, kv := range pairs {
		t.Guards = append(t.Guards, meta.Guard{Key: kv.Key})
		t.Ops = append(t.Ops, meta.Op{Key: kv.Key, Value: kv.Value})
	}
	_, err := n.metadata.Store.Commit(ctx, t, nil)
	if errors.Is(err, meta.ErrConflict) {
		return fmt.Errorf("somebody else has begun to write metadata under %s", n.Prefix)
	}
	if err != nil {
		return fmt.Errorf("copying the metadata: %w", err)
	}
	return nil
}

// lacking returns the pairs that are missing from there. ours is false if there has anything else: its pairs must come from an interrupted copy.
func lacking(there, pairs []meta.KV) (missing []meta.KV, ours bool) {
	values := map[string][]byte{}
	for _, kv := range there {
		values[kv.Key] = kv.Value
	}
	for _, kv := range pairs {
		value, ok := values[kv.Key]
		if !ok {
			missing = append(missing, kv)
			continue
		}
		if !bytes.Equal(value, kv.Value) {
			return nil, false
		}
		delete(values, kv.Key)
	}
	return missing, len(values) == 0
}
