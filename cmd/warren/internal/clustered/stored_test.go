package clustered

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/rights"
	"github.com/warrenmq/warren/store/meta"
)

// lateWatcher delivers nothing until it is asked for its progress.
type lateWatcher struct {
	clientv3.Watcher
	asked context.Context
	ask   context.CancelFunc
}

func (w lateWatcher) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	<-w.asked.Done()
	return w.Watcher.Watch(ctx, key, options...)
}

func (w lateWatcher) RequestProgress(ctx context.Context) error {
	w.ask()
	return w.Watcher.RequestProgress(ctx)
}

// TestABackupHasAChangeThatIsNotAnsweredYet: another node may already seal messages with the new key of a vhost.
func TestABackupHasAChangeThatIsNotAnsweredYet(t *testing.T) {
	etcd := startEtcd(t)
	author := starting(t, etcd, "author")
	n := newNode(author.Options)
	client, err := n.dialEtcd(t.Context(), etcd)
	must(t, err)
	t.Cleanup(func() { must(t, client.Close()) })
	asked, ask := context.WithCancel(t.Context())
	n.client, client.Watcher = client, lateWatcher{client.Watcher, asked, ask}
	late, err := n.openPart(t.Context(), "meta/", nil)
	must(t, err)
	t.Cleanup(func() { must(t, late.Close()) })
	n.metadata, n.registry, n.current = newSpread(late, n), author.registry, &current{node: n, rights: rights.New(rights.Env{Now: sinceBoot})}
	n.current.rights.Confirmed(sinceBoot() + time.Hour)

	_, err = author.metadata.Commit(t.Context(), meta.Txn{Ops: []meta.Op{{Key: "vhost/v", Value: []byte("a key")}}}, nil)
	must(t, err)
	if _, pairs, _, err := n.Stored(); err != nil || len(pairs) != 1 {
		t.Errorf("%v, %v", pairs, err)
	}
}
