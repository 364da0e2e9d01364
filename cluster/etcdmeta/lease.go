package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// lease is the etcd lease of the node's ephemeral pairs. Without one, nothing ephemeral can be written.
type lease struct {
	mu   sync.Mutex
	now  clientv3.LeaseID
	have chan struct{} // closed while there is a lease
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

// wait returns the lease as soon as there is one.
func (l *lease) wait(ctx context.Context) (clientv3.LeaseID, error) {
	l.mu.Lock()
	id, have := l.now, l.have
	l.mu.Unlock()
	if id != 0 {
		return id, nil
	}
	select {
	case <-have:
		return l.id(), nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// grant takes a lease.
func (s *Store) grant(ctx context.Context, within time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	response, err := s.Client.Grant(ctx, int64(max(s.TTL.Seconds(), 1)))
	if err != nil {
		return fmt.Errorf("taking a lease: %w", unavailable(err))
	}
	s.lease.set(response.ID)
	return nil
}

// keepAlive renews the lease, and takes a new one when it is lost. In that case other nodes have seen this node's ephemeral pairs expire,
// and so will this node.
func (s *Store) keepAlive() {
	for s.ctx.Err() == nil {
		answers, err := s.Client.KeepAlive(s.ctx, s.lease.id())
		if err == nil {
			for answer := range answers { // until the lease is lost, or the store closed
				s.verifyRevision(answer.Revision)
			}
		}
		if s.ctx.Err() != nil || s.leaseAlive() {
			continue
		}
		s.lease.set(0)
		if errors.Is(s.CheckWitness(s.ctx), ErrSetBack) { // in a restored etcd, this node's number may be another's
			return
		}
		s.Logger.Warn().Err(err).Msg("the node's lease is lost; taking another")
		for pause := pauseLeast; s.grant(s.ctx, s.Timeout) != nil && s.ctx.Err() == nil; pause = min(2*pause, pauseMost) {
			s.sleep(pause)
		}
	}
}

// leaseAlive waits until etcd answers, and reports whether the lease still exists. The client considers it lost when etcd is unavailable
// for a whole TTL, but etcd restarts the TTL when it is back.
func (s *Store) leaseAlive() bool {
	for pause := pauseLeast; s.ctx.Err() == nil; pause = min(2*pause, pauseMost) {
		ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
		_, err := s.Client.KeepAliveOnce(ctx, s.lease.id())
		cancel()
		if err == nil || errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err == nil
		}
		s.sleep(pause)
	}
	return false
}

// Renew renews the node's lease immediately. Automatic renewal happens three times per TTL.
func (s *Store) Renew(ctx context.Context) error {
	_, err := s.Client.KeepAliveOnce(ctx, s.lease.id())
	return unavailable(err)
}

// EndLease revokes the lease of an ephemeral pair if it has not been renewed for longer than silent, in whole seconds, and reports whether it did.
func (s *Store) EndLease(ctx context.Context, key string, silent time.Duration) bool {
	s.mirror.mu.Lock()
	id := clientv3.LeaseID(s.mirror.pairs[key].Life)
	s.mirror.mu.Unlock()
	left, err := s.Client.TimeToLive(ctx, id) // rounded down; -1 if there is no such lease
	if err != nil || left.TTL < 0 || time.Duration(left.GrantedTTL-left.TTL-1)*time.Second < silent {
		return false
	}
	_, err = s.Client.Revoke(ctx, id)
	return err == nil
}
