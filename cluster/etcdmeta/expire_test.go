package etcdmeta

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// withGrace opens a node whose lease the others expire, with one ephemeral pair.
func (s *server) withGrace(key string, ttl time.Duration) *node {
	s.t.Helper()
	n := s.open(Options{TTL: ttl, NodesExpire: func(context.Context) (bool, error) { return true, nil }})
	n.commit(meta.Txn{Ops: []meta.Op{{Key: key, Value: []byte("1"), Ephemeral: true}}})
	return n
}

// die stops a node without revoking its lease.
func (n *node) die() {
	n.stop()
	n.runs.Wait()
}

func TestNodesExpireTheLeasesOfAllThatAreSilent(t *testing.T) {
	s := newServer(t)
	var living []string
	for i := range 4 * watchers { // several dead ones in a row, and more living ones than one node watches
		if n := s.withGrace(fmt.Sprint(i), 3*time.Second); i <= watchers {
			living = append(living, fmt.Sprint(i, "=1"))
		} else {
			n.die()
		}
	}
	witness := s.open(Options{TTL: time.Hour}) // it expires nothing within an hour
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for seen := witness.Revision(); !slices.Equal(witness.all(), living); seen = witness.Revision() {
		if witness.mirror.wait(ctx, seen+1) != nil {
			t.Fatalf("there are %q, want %q", witness.all(), living)
		}
	}
}

func TestTheFirstNodeBackCanAwaitTheExpiryOfTheDead(t *testing.T) {
	s := newServer(t)
	s.withGrace("dead", leastTTL).die()
	first := s.open(Options{TTL: leastTTL})
	late := &Store{Options: Options{Client: &clientv3.Client{Lease: aged{Lease: first.Client.Lease, seconds: 60}}}}
	late.mirror.init()
	pairs, revision := first.mirror.load(late.mirror.apply)
	late.mirror.apply(meta.Event{Revision: revision, Changes: pairs})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := late.AwaitExpiry(ctx); err != nil || len(first.all()) > 0 {
		t.Errorf("there are %q: %v", first.all(), err)
	}
}

// aged is a member of etcd that has seen no renewal for some seconds, and may be some terms behind.
type aged struct {
	clientv3.Lease
	seconds int64
	terms   uint64
}

func (a aged) TimeToLive(ctx context.Context, id clientv3.LeaseID, o ...clientv3.LeaseOption) (*clientv3.LeaseTimeToLiveResponse, error) {
	left, err := a.Lease.TimeToLive(ctx, id, o...)
	if err == nil {
		left.TTL, left.RaftTerm = left.TTL-a.seconds, left.RaftTerm-a.terms
	}
	return left, err
}

func TestWhenALeaseIsExpired(t *testing.T) {
	const ttl = time.Hour
	for name, c := range map[string]struct {
		etcd    aged
		answers []int // the minutes at which etcd answered the watching node; it looks at minute 120
		expired bool
	}{
		"silent for its TTL":         {aged{seconds: 3601}, []int{40, 80, 119}, true},
		"silent for less":            {aged{seconds: 3000}, []int{40, 80, 119}, false},
		"a deposed leader says so":   {aged{seconds: 3601, terms: 1}, []int{40, 80, 119}, false},
		"etcd is back this moment":   {aged{seconds: 3601}, []int{0, 30, 60}, false},
		"etcd has been back briefly": {aged{seconds: 3601}, []int{0, 30, 90, 119}, false},
		"etcd has been back a while": {aged{seconds: 3601}, []int{0, 55, 90, 119}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			owner := s.withGrace("pair", ttl)
			watcher := s.open(Options{TTL: ttl})
			watcher.die()
			watcher.ctx, c.etcd.Lease = t.Context(), watcher.Client.Lease
			watcher.Client.Lease = c.etcd
			began := time.Now()
			for _, minute := range c.answers {
				watcher.lease.note(began.Add(time.Duration(minute)*time.Minute), ttl)
			}
			e := expiry{Store: watcher.Store, holds: map[int64]time.Time{}}
			e.round(func() time.Time { return began.Add(2 * ttl) })
			if err := owner.Renew(t.Context()); (err != nil) != c.expired {
				t.Errorf("want expired %v; the renewal says %v", c.expired, err)
			}
		})
	}
}

// TestAnEndlessLeaseIsCheckedAgain: a new leader of etcd may report the longest duration for every lease until it has taken over their expiry.
func TestAnEndlessLeaseIsCheckedAgain(t *testing.T) {
	const ttl = time.Hour
	s := newServer(t)
	s.withGrace("pair", ttl)
	watcher := s.open(Options{TTL: ttl})
	watcher.die()
	watcher.ctx = t.Context()
	watcher.Client.Lease = aged{Lease: watcher.Client.Lease, seconds: graceSeconds + 3600 - int64(math.MaxInt64/time.Second)}
	e := expiry{Store: watcher.Store, holds: map[int64]time.Time{}}
	e.round(time.Now)
	if wait := time.Until(e.holds[int64(watcher.leaseOf("pair"))]); wait > ttl {
		t.Errorf("the next check is in %v", wait)
	}
}

// TestAShorterLeaseOutlivesAnOutage that is brief for the watching node. Further failures do not keep a dead node's lease.
func TestAShorterLeaseOutlivesAnOutage(t *testing.T) {
	s := newServer(t)
	owner := s.withGrace("pair", time.Minute)
	watcher := s.open(Options{TTL: time.Hour})
	watcher.die()
	watcher.lease.allBack, watcher.lease.failed = time.Time{}, time.Time{}
	watcher.lease.idle.Store(nil)
	now := time.Now()
	if watcher.Renew(t.Context()) == nil {
		t.Fatal("the renewal did not fail")
	}
	watcher.ctx = t.Context()
	etcd, e := watcher.Client.Lease, expiry{Store: watcher.Store, holds: map[int64]time.Time{}}
	for i, c := range []struct {
		silent  int64
		expired bool
	}{{61, false}, {0, false}, {61, false}, {61, true}} {
		watcher.Client.Lease = aged{Lease: etcd, seconds: c.silent}
		e.round(func() time.Time { return now })
		if err := owner.Renew(t.Context()); (err != nil) != c.expired {
			t.Fatalf("round %d: want expired %v; the renewal says %v", i, c.expired, err)
		}
		now = now.Add(2 * time.Minute)
		watcher.lease.noteFailure(now)
	}
}
