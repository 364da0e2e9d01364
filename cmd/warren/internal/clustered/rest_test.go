package clustered

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/cluster/rights"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/meta"
)

// TestAStoppingNodeKeepsItsRightToRoute: it has clients while it hands over its groups, and while balancers are diverted.
func TestAStoppingNodeKeepsItsRightToRoute(t *testing.T) {
	disk, err := store.Open("data", store.Options{FS: vfs.NewMem()})
	must(t, err)
	n, err := Open(t.Context(), Options{
		Dir: t.TempDir(), Name: "n", Listen: "127.0.0.1:0", Endpoints: startEtcd(t), Prefix: "/warren/", Life: 1, Size: 1,
		Local: meta.NewMemory(nil, 1), Logs: raftlog.Options{Store: disk}, Directory: disk, Stuck: disk.Stuck,
	})
	must(t, err)
	defer func() { must(t, errors.Join(n.Close(), disk.Close())) }()
	must(t, n.Rest())

	lapsed := sinceBoot() + rights.Lasts // no right that it has asked for so far lasts until then
	for tick := time.Tick(askEvery); !n.current.rights.HoldsFor(max(lapsed-sinceBoot(), askEvery)); <-tick {
		if sinceBoot() > lapsed+20*rights.Lasts {
			t.Fatal("the right is not renewed")
		}
	}

	var c broker.Config
	n.Configure(&c)
	c.Cluster.Dismissed()
	for tick := time.Tick(askEvery); n.current.rights.Holds(); <-tick {
		if sinceBoot() > lapsed+40*rights.Lasts {
			t.Fatal("the right is renewed without clients")
		}
	}
}
