package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"uuid"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
)

// IdentityFile identifies the node to which a data directory belongs.
const IdentityFile = "node-id"

// OwnFiles returns the files alongside the store that mark it as a cluster's. They are moved and copied with it.
func OwnFiles() []string { return []string{witnessFile, IdentityFile} }

// Known reports whether the data directory has belonged to a node of a cluster. If the disk does not tell, it counts as one.
func Known(dir string) bool {
	has, err := store.HasFile(dir, IdentityFile)
	return has || err != nil
}

// ErrAlone is returned by CheckAlone.
var ErrAlone = errors.New("the data directory is that of a node of a cluster, whose queues are named in etcd alone")

// CheckAlone refuses a cluster node's directory to a single broker, which would consider all queues deleted.
func CheckAlone(dir string) error {
	if has, err := store.HasFile(dir, IdentityFile); !has {
		return cmp.Or(err, checkNeverJoined(dir))
	}
	return fmt.Errorf("%s: %w: start it with peer discovery, or cluster_listen and etcd, as before, or with another data_dir. "+
		"If it has joined by join_cluster, put its directory cluster back, with the file by-cookie", dir, ErrAlone)
}

// checkNeverJoined refuses a directory that has been in a cluster but has no identity. The first node's would pass for that of a single
// broker: it still has the metadata of that time.
func checkNeverJoined(dir string) error {
	if has, err := store.HasFile(dir, witnessFile); !has {
		return err
	}
	return lostIdentity(dir)
}

// identify returns the node's UUID. A single broker stays one until adopt has found that it can found the cluster.
func (n *Node) identify(ctx context.Context) (id string, err error) {
	if Known(n.Dir) {
		return identity(n.Dir)
	}
	pairs, _, err := n.Local.Load(ctx, nil)
	switch id = uuid.New().String(); {
	case err != nil:
		return "", err
	case len(pairs) > 0 && len(n.Grow) > 0: // before its member of etcd is added
		return "", cmp.Or(checkNeverJoined(n.Dir), fmt.Errorf("%s %w", n.Dir, errNotFirst))
	case len(pairs) > 0:
		return id, checkNeverJoined(n.Dir)
	}
	if err := n.checkEmpty(ctx); err != nil {
		return "", err
	}
	return id, keepIdentity(n.Dir, id)
}

// checkEmpty refuses a directory that has groups but no identity: its votes and entries were acknowledged under another node number than it would get.
func (n *Node) checkEmpty(ctx context.Context) error {
	from, to := keys.Groups()
	it, err := n.Logs.Store.DB.NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return store.Explain(err)
	}
	some := it.First()
	if err := errors.Join(it.Error(), it.Close()); err != nil || !some {
		return store.Explain(err)
	}
	return lostIdentity(n.Dir)
}

func lostIdentity(dir string) error {
	return fmt.Errorf("%s holds what a node of a cluster has stored, and the file %s is missing, which says which node: put it back; "+
		"or move everything out of the directory, and the node begins anew: the others send it what they have", dir, IdentityFile)
}

// identity reads the UUID of the data directory.
func identity(dir string) (string, error) {
	file := filepath.Join(dir, IdentityFile)
	data, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	id, err := uuid.Parse(strings.TrimSpace(string(data)))
	if err != nil {
		return "", fmt.Errorf("%s does not say which node this is: %w", file, err)
	}
	return id.String(), nil
}

// keepIdentity stores the UUID durably, before other nodes learn of it: a node that lost it would be a different node.
func keepIdentity(dir, id string) error {
	if err := os.RemoveAll(filepath.Join(dir, witnessFile)); err != nil { // of the previous identity
		return err
	}
	return authority.WriteFile(filepath.Join(dir, IdentityFile), []byte(id+"\n"))
}
