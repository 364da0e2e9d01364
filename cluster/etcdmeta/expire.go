package etcdmeta

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcd expires the leases of healthy nodes if it was frozen or unreachable for a TTL, and so may a member that was frozen while it led. A lease
// is therefore taken for its TTL plus a long grace, and the other nodes revoke it when only the grace is left.
const (
	// graceSeconds is the same in all versions: a lease of more seconds is one that the nodes expire.
	graceSeconds = 7 * 24 * 60 * 60
	// expireEvery is how often a node looks for leases that may be over.
	expireEvery = 500 * time.Millisecond
	// watchers is how many nodes watch each lease, so that etcd's load does not grow with the square of their number.
	watchers = 2
)

// expiry revokes the leases of silent nodes that hold pairs of a Store. owner: Store.expireLeases
type expiry struct {
	*Store
	holds  map[int64]time.Time // by lease: it is not checked before then
	spared []int64             // overdue leases whose nodes were given time to reconnect
}

func (s *Store) expireLeases() {
	e := expiry{Store: s, holds: map[int64]time.Time{}}
	for s.sleep(expireEvery); s.ctx.Err() == nil; s.sleep(expireEvery) {
		e.round(time.Now)
	}
}

// round checks the leases that follow this node's own, in a ring, until enough of them hold.
func (e *expiry) round(now func() time.Time) {
	own, all := int64(e.lease.id()), e.mirror.leases()
	maps.DeleteFunc(e.holds, func(_ int64, until time.Time) bool { return !now().Before(until) })
	e.spared = slices.DeleteFunc(e.spared, func(id int64) bool { return !slices.Contains(all, id) })
	at, _ := slices.BinarySearch(all, own)
	holding := 0
	for _, id := range slices.Concat(all[at:], all[:at]) {
		if id == own || holding == watchers {
			continue
		}
		if _, holds := e.holds[id]; holds || e.check(id, now) {
			holding++
		}
	}
}

// check revokes a lease if it is over, and reports whether it may still hold.
func (e *expiry) check(id int64, now func() time.Time) (holds bool) {
	ctx, cancel := context.WithTimeout(e.ctx, e.Timeout)
	defer cancel()
	left, err := e.Client.TimeToLive(ctx, clientv3.LeaseID(id))
	switch {
	case err != nil:
		return true
	case !overdue(left):
		e.spared = slices.DeleteFunc(e.spared, func(other int64) bool { return other == id })
		e.holds[id] = now().Add(min(time.Duration(left.TTL%graceSeconds)*time.Second, e.TTL)) // a new leader may report an endless lease
		return left.TTL >= 0
	case e.spare(id, now()) || !e.lease.steady(now(), e.TTL) || !e.surelyOverdue(ctx, left.ID):
		return true
	}
	if _, err = e.Client.Revoke(ctx, left.ID); err == nil {
		e.Logger.Info().Int64("lease", id).Msg("a node has not renewed its lease, which is ended now")
	}
	return false
}

// spare reports whether it gives an overdue lease's node time to reconnect: an outage that was brief for this node's TTL may be long for
// that one's. It does so only once, since renewals keep failing while etcd is slow.
func (e *expiry) spare(id int64, now time.Time) bool {
	until := e.lease.reconnected()
	if !now.Before(until) || slices.Contains(e.spared, id) {
		return false
	}
	e.holds[id], e.spared = until, append(e.spared, id)
	return true
}

// AwaitExpiry waits until every overdue lease that holds pairs is revoked or renewed. That takes a TTL from Open if no other node runs.
func (s *Store) AwaitExpiry(ctx context.Context) error {
	for slices.ContainsFunc(s.mirror.leases(), func(id int64) bool {
		left, err := s.Client.TimeToLive(ctx, clientv3.LeaseID(id))
		return err != nil || left.TTL < 0 || overdue(left)
	}) {
		select {
		case <-time.After(expireEvery):
		case <-ctx.Done():
			return fmt.Errorf("waiting for the leases of silent nodes to end: %w", ctx.Err())
		}
	}
	return nil
}

func overdue(left *clientv3.LeaseTimeToLiveResponse) bool {
	return left.GrantedTTL > graceSeconds && left.TTL < graceSeconds
}

// Overdue reports whether the lease of an ephemeral pair is known to have only its grace left.
func (s *Store) Overdue(ctx context.Context, key string) bool {
	return s.surelyOverdue(ctx, s.leaseOf(key))
}

// surelyOverdue believes only a member in the newest term: a deposed leader answers without knowing of later renewals.
func (s *Store) surelyOverdue(ctx context.Context, id clientv3.LeaseID) bool {
	newest, err := s.Client.Get(ctx, s.Prefix, clientv3.WithKeysOnly())
	if err != nil {
		return false
	}
	left, err := s.Client.TimeToLive(ctx, id)
	return err == nil && left.RaftTerm >= newest.Header.RaftTerm && overdue(left)
}
