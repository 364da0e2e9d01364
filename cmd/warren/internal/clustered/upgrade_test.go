package clustered

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// awayStore commits nothing until a given time.
type awayStore struct {
	meta.Store
	until time.Time
}

func (s *awayStore) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if time.Now().Before(s.until) {
		return 0, meta.ErrUnavailable
	}
	return s.Store.Commit(ctx, t, durable)
}

// TestAFailedFinalisationIsRetried, although nothing changes in the cluster.
func TestAFailedFinalisationIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		etcd := &awayStore{Store: meta.NewMemory(nil, 1)}
		registry, err := membership.Open(t.Context(), etcd)
		must(t, err)
		_, err = registry.Join(t.Context(), membership.Node{UUID: "a", Name: "a", Knows: format.Newest, Begins: format.V2})
		must(t, err)
		n := newNode(Options{Directory: directory{}, AtOnce: true})
		n.registry, etcd.until = registry, time.Now().Add(time.Minute)
		go n.upgrade.finaliseWhenKnown(t.Context())
		time.Sleep(2 * time.Minute)
		if got := registry.View().Format; got != format.Newest {
			t.Errorf("format %d is in force", got)
		}
	})
}
