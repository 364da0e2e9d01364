package clustered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/google/uuid"

	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
)

// IdentityFile says which node a data directory is of.
const IdentityFile = "node-id"

// OwnFiles lie beside the store, and say that it is a cluster's. They go where it goes.
func OwnFiles() []string { return []string{witnessFile, IdentityFile} }

// Known reports whether the data directory has been a node's of a cluster.
func Known(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, IdentityFile))
	return err == nil
}

// ErrAlone is returned by CheckAlone.
var ErrAlone = errors.New("the data directory is that of a node of a cluster, whose queues are named in etcd alone")

// CheckAlone refuses a directory that was a node's to a broker that is to be alone: it would take all queues for deleted.
func CheckAlone(dir string) error {
	if !Known(dir) {
		return checkNeverJoined(dir)
	}
	return fmt.Errorf("%s: %w: start it with peer discovery, or cluster_listen and etcd, as before, or with another data_dir. "+
		"If it has joined by join_cluster, put its directory cluster back, with the file by-cookie", dir, ErrAlone)
}

// checkNeverJoined refuses a directory without an identity that has been in a cluster. The first node would pass for a broker that is
// alone: it still has the metadata of that time.
func checkNeverJoined(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, witnessFile)); err == nil {
		return lostIdentity(dir)
	}
	return nil
}

// identify finds out who the node is. A broker that was alone stays one until adopt has found that it can begin the cluster.
func (n *Node) identify(ctx context.Context) (id string, err error) {
	if Known(n.Dir) {
		return identity(n.Dir)
	}
	pairs, _, err := n.Local.Load(ctx, nil)
	switch id = uuid.NewString(); {
	case err != nil:
		return "", err
	case len(pairs) > 0 && len(n.Grow) > 0: // before its member of etcd is made
		return "", cmp.Or(checkNeverJoined(n.Dir), fmt.Errorf("%s %w", n.Dir, errNotFirst))
	case len(pairs) > 0:
		return id, checkNeverJoined(n.Dir)
	}
	if err := n.checkEmpty(ctx); err != nil {
		return "", err
	}
	return id, keepIdentity(n.Dir, id)
}

// checkEmpty refuses a directory that has lost who it is: what it holds was promised under another number than it would get.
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

// identity is what the data directory was born with.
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

// keepIdentity has it on the disk before anybody hears of it: a node that forgot who it is would be another one.
func keepIdentity(dir, id string) error {
	if err := os.RemoveAll(filepath.Join(dir, witnessFile)); err != nil { // of who it was before
		return err
	}
	return authority.WriteFile(filepath.Join(dir, IdentityFile), []byte(id+"\n"))
}
