package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/meta"
)

// Groups delete the queues that the metadata do not name. So a node must be sure that etcd is the one it knew, with all its data: not
// another, an empty one, or one that was restored from a snapshot. Its witness is a key in etcd that it writes periodically, and whose
// revision it records in its directory. See docs/design/013-old-copies.md.

// witnessFile has that revision. A node that has not joined a cluster yet has no such file, nor has one of the first release.
const witnessFile = "etcd-revision"

// exportHint ends an error message, for an operator who has lost etcd for good.
const exportHint = "warren store export writes the messages, and with an empty data directory the node begins anew"

// hasWitness reports whether a data directory has the witness file. If the disk does not tell, it counts as having one.
func hasWitness(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, witnessFile))
	return !errors.Is(err, os.ErrNotExist)
}

// clusterGroups returns the groups that are stored here, unless they are those of a single broker that has yet to found a cluster.
func (n *Node) clusterGroups(ctx context.Context) ([]uint64, error) {
	if !Known(n.Dir) {
		return nil, nil
	}
	if !hasWitness(n.Dir) {
		if local, _, err := n.Local.Load(ctx, nil); err != nil || len(local) > 0 {
			return nil, err
		}
	}
	return entries.Groups(n.Logs.Store.DB)
}

// checkMember refuses to start an empty member of etcd for a node that has been in a cluster. It would begin a second one, and pass for the
// missing member.
func (n *Node) checkMember(ctx context.Context) error {
	if n.Embed == nil || len(n.Grow) > 0 || !n.Embed.Fresh() {
		return nil
	}
	if stored, err := n.clusterGroups(ctx); err != nil || len(stored) == 0 && !hasWitness(n.Dir) {
		return err
	}
	return fmt.Errorf("%s belongs to a node of a cluster, and %s has no data of etcd: put them back, or name the cluster's etcd in etcd_endpoints, "+
		"without etcd_embed. If they are lost, %s", n.Dir, n.Embed.Dir, exportHint)
}

// checkEtcd refuses an etcd that does not know this node, if the node holds groups. If etcd was set back, it keeps a copy of them.
func (n *Node) checkEtcd(ctx context.Context, uuid string) error {
	key, revision := n.registry.View().Witness(uuid)
	if key != "" && revision >= n.notedWitness() { // without reading the groups: a node with a damaged table has to start, to replace it
		return nil
	}
	stored, err := n.clusterGroups(ctx)
	if err != nil || len(stored) == 0 {
		return err
	}
	if key == "" {
		return fmt.Errorf("%s holds queues of a cluster, and etcd at %s has never heard of this node under %s: the node would take them all for deleted. "+
			"Check etcd_endpoints and etcd_prefix, or restore etcd from a snapshot that was taken after the node joined. If there is none, %s",
			n.Dir, strings.Join(n.Endpoints, ", "), n.Prefix, exportHint)
	}
	return n.keepStored(stored)
}

// keepStored keeps a copy of the node's store before its groups follow metadata that were set back. Groups that etcd does not know are
// removed: their numbers will be reused.
func (n *Node) keepStored(groups []uint64) error {
	to, err := n.Logs.Store.KeepCopy("before-etcd-restore")
	if err != nil {
		return fmt.Errorf("etcd was set back, and the messages of queues that it lacks cannot be kept: %w", err)
	}
	n.Logger.Warn().Str("copy", to).Msg("etcd was set back to an earlier state: queues that were declared since are gone. " +
		"warren store export writes their messages from the copy; remove that when you no longer need it")
	for _, id := range groups {
		if _, known := n.registry.View().Groups[id]; !known {
			entries.Erase(n.Logs.Store, id)
		}
	}
	return noteWitness(n.Dir, 0) // one copy is enough, should this start fail
}

// keepWitness records the revision of the witness key, which was just written.
func (n *Node) keepWitness() error {
	key, revision := n.registry.View().Witness(n.Self.UUID)
	n.witness.Store(&meta.KV{Key: n.Prefix + membersPart + key, Value: []byte(n.Self.UUID), Revision: revision})
	return noteWitness(n.Dir, revision)
}

// setBack is called when etcd is found to be set back while the node runs or starts.
func (n *Node) setBack(why error) {
	n.breakOff(why)
	if n.Anew != nil {
		n.Anew(why)
	}
}

// noteSetBack records a set-back for the next start, which might not detect it: the snapshot may be newer than the witness.
func (n *Node) noteSetBack() error {
	if n.unbroken.Err() == nil || n.witness.Load() == nil {
		return nil
	}
	return noteWitness(n.Dir, math.MaxInt64)
}

func noteWitness(dir string, revision int64) error {
	return authority.WriteFile(filepath.Join(dir, witnessFile), fmt.Appendln(nil, revision))
}

// notedWitness reads the witness file; 0 if it is missing. If it is unreadable, any etcd counts as set back.
func (n *Node) notedWitness() int64 {
	text, err := os.ReadFile(filepath.Join(n.Dir, witnessFile))
	if errors.Is(err, os.ErrNotExist) {
		return 0
	}
	revision, malformed := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err = cmp.Or(err, malformed); err != nil {
		n.Logger.Warn().Err(err).Str("file", witnessFile).Msg("the node cannot tell whether etcd was set back, and acts as if it was")
		return math.MaxInt64
	}
	return revision
}
