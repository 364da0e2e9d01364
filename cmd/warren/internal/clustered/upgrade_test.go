package clustered

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store"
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

// raises is a format.Upgrade that reports when a group has gone over to the newest format.
type raises struct {
	format.Upgrade
	newest atomic.Bool
}

func (r *raises) Raised(to format.Version) { r.newest.CompareAndSwap(false, to == format.Newest) }

// TestAnUpgradeThatIsFinalisedDuringAStart reaches the groups that the node leads by then. Those of one member get no other leader.
func TestAnUpgradeThatIsFinalisedDuringAStart(t *testing.T) {
	etcd := startEtcd(t)
	joined(t, starting(t, etcd, "old"), membership.Node{Name: "old", Begins: format.V2})
	disk, err := store.Open("data", store.Options{FS: vfs.NewMem(), Begins: format.V2})
	must(t, err)
	n, err := Open(t.Context(), Options{
		Dir: t.TempDir(), Name: "n", Listen: "127.0.0.1:0", Endpoints: etcd, Prefix: "/warren/", Life: 1, Size: 1, Local: meta.NewMemory(nil, 1),
		Logs: raftlog.Options{Store: disk, Clock: func() int64 { return time.Now().UnixMilli() }}, Directory: disk, Stuck: disk.Stuck,
	})
	must(t, err)
	defer func() { must(t, errors.Join(n.Close(), disk.Close())) }()
	c := broker.Config{NodeName: "n", WithoutDefaults: true, NoClients: true}
	n.Configure(&c)
	groups := &raises{Upgrade: c.Upgrade}
	c.Upgrade = groups
	b, err := broker.Start(t.Context(), c)
	must(t, err)
	defer func() { must(t, errors.Join(n.Rest(), b.Close())) }()
	until(t, "all groups have applied their leader's first commands", func() bool {
		return !slices.ContainsFunc(n.host.Progress(), func(p raftlog.Progress) bool { return p.Applied < 2 })
	})
	must(t, n.upgrade.Finalise(t.Context()))
	n.Serve(b)
	until(t, "the groups are in the newest format", groups.newest.Load)
}

// until waits for a condition, and fails after a minute.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for tick, late := time.Tick(10*time.Millisecond), time.After(time.Minute); !holds(); {
		select {
		case <-tick:
		case <-late:
			t.Fatal("not within a minute: ", what)
		}
	}
}
