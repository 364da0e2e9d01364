package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// lease is the etcd lease of the node's ephemeral pairs. Without one, nothing ephemeral can be written.
type lease struct {
	idle atomic.Pointer[renewals]

	mu   sync.Mutex
	now  clientv3.LeaseID
	have chan struct{} // closed while there is a lease

	answered time.Time // when etcd last granted or renewed it
	allBack  time.Time // when every live node has had time to do so too, after the last long pause
	failed   time.Time // when a renewal last went unanswered
}

// ReconnectTime is how long a node may need to reach an etcd that is back: an attempt by a dead route, a pause, and another attempt.
const ReconnectTime = 3 * pauseMost

// note records that etcd has granted or renewed the lease.
func (l *lease) note(now time.Time, ttl time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paused(now, ttl) {
		if !l.answered.IsZero() {
			ttl = max(ttl, ReconnectTime)
		}
		l.allBack = now.Add(ttl)
	}
	l.answered = now
}

// paused reports whether etcd has been silent for so long that other nodes may have missed their renewals too. The caller holds the lock.
func (l *lease) paused(now time.Time, ttl time.Duration) bool { return now.Sub(l.answered) > ttl*2/3 }

// steady reports whether etcd has been answering for so long that every live node could renew its lease.
func (l *lease) steady(now time.Time, ttl time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.paused(now, ttl) && !now.Before(l.allBack)
}

func (l *lease) noteFailure(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = now
}

// reconnected returns when other nodes have had time to reconnect, if what failed this node's last unanswered renewal hit them too.
func (l *lease) reconnected() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.failed.Add(ReconnectTime)
}

func (l *lease) set(id clientv3.LeaseID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.have == nil || l.now != 0 {
		l.have = make(chan struct{})
	}
	if l.now = id; id != 0 {
		close(l.have)
	}
}

func (l *lease) id() clientv3.LeaseID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now
}

// wait returns the lease as soon as there is one. It never returns 0, with which etcd would keep a pair for ever.
func (l *lease) wait(ctx context.Context) (clientv3.LeaseID, error) {
	for {
		l.mu.Lock()
		id, have := l.now, l.have
		l.mu.Unlock()
		if id != 0 {
			return id, nil
		}
		select {
		case <-have:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// grant takes a lease.
func (s *Store) grant(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	seconds, err := s.leaseSeconds(ctx)
	var response *clientv3.LeaseGrantResponse
	if err == nil {
		response, err = s.Client.Grant(ctx, seconds)
	}
	if err != nil {
		return fmt.Errorf("taking a lease: %w", unavailable(err))
	}
	s.lease.set(response.ID)
	s.lease.note(time.Now(), s.TTL)
	return nil
}

// leaseSeconds returns the time after which etcd itself is to expire a new lease.
func (s *Store) leaseSeconds(ctx context.Context) (int64, error) {
	seconds := int64(s.TTL.Seconds())
	if s.NodesExpire == nil {
		return seconds, nil
	}
	byNodes, err := s.NodesExpire(ctx)
	if byNodes {
		seconds += graceSeconds
	}
	return seconds, err
}

// keepAlive renews the lease, and takes a new one when it is lost. In that case other nodes have seen this node's ephemeral pairs expire,
// and so will this node.
func (s *Store) keepAlive() {
	for s.ctx.Err() == nil {
		if s.leaseAlive() || s.ctx.Err() != nil {
			s.sleep(s.TTL / 3)
			continue
		}
		s.lease.set(0)
		if errors.Is(s.CheckWitness(s.ctx), ErrSetBack) { // in a restored etcd, this node's number may be another's
			return
		}
		s.Logger.Warn().Msg("the node's lease is lost; taking another")
		for pause := pauseLeast; s.grant(s.ctx, s.Timeout) != nil && s.ctx.Err() == nil; pause = min(2*pause, pauseMost) {
			s.sleep(pause)
		}
	}
}

// leaseAlive renews the lease as soon as etcd answers, and reports whether it still exists.
func (s *Store) leaseAlive() bool {
	for pause := pauseLeast; s.ctx.Err() == nil; pause = min(2*pause, pauseMost) {
		ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
		revision, err := s.renew(ctx)
		cancel()
		if err == nil {
			s.verifyRevision(revision)
			return true
		}
		if errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return false
		}
		s.sleep(pause)
	}
	return false
}

// Renew renews the node's lease immediately. Automatic renewal happens three times per TTL.
func (s *Store) Renew(ctx context.Context) error {
	_, err := s.renew(ctx)
	return unavailable(err)
}

// renewals is a stream for renewing the lease. It is used until it fails: with a password, each new stream costs etcd a login.
// And a member that is stopping takes no new streams, but still serves this one, and still expires leases.
type renewals struct {
	etcdserverpb.Lease_LeaseKeepAliveClient
	end context.CancelFunc
}

func (s *Store) openRenewals(ctx context.Context) (*renewals, error) {
	life, end := context.WithCancel(s.ctx)
	defer context.AfterFunc(ctx, end)()
	stream, err := clientv3.RetryLeaseClient(s.Client).LeaseKeepAlive(life, grpc.WaitForReady(true))
	if err != nil {
		end()
		return nil, err
	}
	return &renewals{stream, end}, nil
}

func (s *Store) renew(ctx context.Context) (revision int64, err error) {
	r := s.lease.idle.Swap(nil)
	if r == nil {
		if r, err = s.openRenewals(ctx); err != nil {
			s.lease.noteFailure(time.Now())
			return 0, clientv3.ContextError(ctx, err)
		}
	}
	stop := context.AfterFunc(ctx, r.end)
	_ = r.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(s.lease.id())}) // Recv has the error
	answer, err := r.Recv()
	if !stop() || err != nil || !s.lease.idle.CompareAndSwap(nil, r) {
		r.end()
	}
	if err != nil {
		s.lease.noteFailure(time.Now())
		return 0, clientv3.ContextError(ctx, err)
	}
	if answer.TTL <= 0 {
		return 0, rpctypes.ErrLeaseNotFound
	}
	s.lease.note(time.Now(), s.TTL)
	return answer.Header.Revision, nil
}

// EndLease revokes the lease of an ephemeral pair if it has not been renewed for longer than silent, in whole seconds, and reports whether it did.
func (s *Store) EndLease(ctx context.Context, key string, silent time.Duration) bool {
	id := s.leaseOf(key)
	left, err := s.Client.TimeToLive(ctx, id) // rounded down; -1 if there is no such lease
	if err != nil || left.TTL < 0 || time.Duration(left.GrantedTTL-left.TTL-1)*time.Second < silent {
		return false
	}
	_, err = s.Client.Revoke(ctx, id)
	return err == nil
}

func (s *Store) leaseOf(key string) clientv3.LeaseID {
	s.mirror.mu.Lock()
	defer s.mirror.mu.Unlock()
	return clientv3.LeaseID(s.mirror.pairs[key].Life)
}
