package clustered

import (
	"context"
	"net"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/cluster/membership"
	"github.com/warrenmq/warren/store/format"
)

// TestNoNodeIsTakenForDeadJustAfterAnOutage. An election in etcd is none.
func TestNoNodeIsTakenForDeadJustAfterAnOutage(t *testing.T) {
	var etcd outages
	for _, c := range []struct {
		second  int64
		settled bool
	}{{0, true}, {3, true}, {8, false}, {11, false}, {14, true}} {
		if got := etcd.renewed(time.Unix(c.second, 0)); got != c.settled {
			t.Errorf("second %d: settled is %v", c.second, got)
		}
	}
}

// unrenewed is an etcd that no node has reached for a minute.
type unrenewed struct{ clientv3.Lease }

func (u unrenewed) TimeToLive(ctx context.Context, id clientv3.LeaseID, o ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error) {
	left, err := u.Lease.TimeToLive(ctx, id, o...)
	if err == nil {
		left.TTL -= 60
	}
	return left, err
}

// TestAStartLeavesLeasesToANodeThatRuns: after an outage of etcd, a broken link must not cost a node its lease.
func TestAStartLeavesLeasesToANodeThatRuns(t *testing.T) {
	etcd := startEtcd(t)
	n := starting(t, etcd, "starting")
	n.client.Lease = unrenewed{n.client.Lease}
	var listeners []net.Listener
	for _, name := range []string{"first", "second"} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		listeners = append(listeners, l)
		other := starting(t, etcd, name)
		self, err := other.join(t.Context(), membership.Node{UUID: name, Name: name, Address: l.Addr().String(), Life: 1, Knows: format.Newest, Begins: format.Newest})
		must(t, err)
		must(t, other.registry.Live(t.Context(), self))
	}
	must(t, n.nodesPart.CatchUp(t.Context()))
	for i, want := range []int{2, 0} {
		must(t, listeners[i].Close())
		n.endLeftovers(t.Context(), "starting")
		if alive := n.registry.View().Alive; len(alive) != want {
			t.Errorf("with %d of 2 unreachable, these are alive: %v", i+1, alive)
		}
	}
}
