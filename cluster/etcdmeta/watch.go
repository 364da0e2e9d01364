package etcdmeta

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// Bounds of the pause before a retry.
const (
	pauseLeast = 50 * time.Millisecond
	pauseMost  = 2 * time.Second
)

// fillMost is the longest timeout for a full reload. The timeout grows with each attempt that exceeds it: the metadata may be large.
const fillMost = 2 * time.Minute

// follow keeps the mirror up to date until the store is closed.
func (s *Store) follow() {
	pause, within := pauseLeast, s.Timeout
	for s.ctx.Err() == nil {
		before := s.mirror.seen()
		err := s.watch(before + 1)
		if s.ctx.Err() != nil {
			return
		}
		if s.mirror.seen() > before {
			pause = pauseLeast
		}
		s.Logger.Warn().Err(err).Msg("the watch on the metadata ended; reading anew")
		s.sleep(pause)
		pause = min(2*pause, pauseMost)
		within = s.refill(within)
	}
}

// refill reloads everything, and returns the timeout for the next attempt.
func (s *Store) refill(within time.Duration) time.Duration {
	err := s.fill(s.ctx, within)
	if err == nil || s.ctx.Err() != nil {
		return s.Timeout
	}
	s.Logger.Warn().Err(err).Msg("the metadata cannot be read")
	if errors.Is(err, context.DeadlineExceeded) {
		return min(2*within, fillMost)
	}
	return within
}

// watch applies the changes from a revision on, until the watch breaks.
func (s *Store) watch(from int64) error {
	ctx, cancel := context.WithCancel(s.ctx) // or etcd's client would buffer its events for ever
	defer cancel()
	events := s.Client.Watch(ctx, s.Prefix, clientv3.WithPrefix(), clientv3.WithRev(from), clientv3.WithProgressNotify())
	for response := range events {
		if err := response.Err(); err != nil {
			return err
		}
		if err := s.checkTerm(response.Header.RaftTerm); err != nil {
			return err
		}
		if s.Witness != nil && s.mirror.emptiedBy(response.Events) {
			return errEmptied
		}
		if err := s.applyResponse(&response); err != nil {
			return err
		}
	}
	return s.ctx.Err()
}

// errEmptied ends a watch before it delivers the deletion of all keys. The reload then checks the witness, to find out whether a node
// deleted them or etcd was wiped.
var errEmptied = errors.New("all keys were deleted at once")

// emptiedBy reports whether the events delete all pairs of the mirror.
func (m *mirror) emptiedBy(events []*clientv3.Event) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	left := len(m.pairs)
	for _, e := range events {
		switch {
		case e.Kv.ModRevision <= m.revision: // it was learned from another node
		case e.IsCreate():
			left++
		case e.Type == mvccpb.Event_DELETE:
			if left--; left == 0 {
				return true
			}
		}
	}
	return false
}

// applyResponse applies a response of the watch. The changes of one revision form one event.
func (s *Store) applyResponse(r *clientv3.WatchResponse) error {
	list := r.Events
	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].Kv.ModRevision == list[0].Kv.ModRevision {
			n++
		}
		e := meta.Event{Revision: list[0].Kv.ModRevision, Changes: make([]meta.KV, n)}
		for i, one := range list[:n] {
			e.Changes[i] = meta.KV{Key: strings.TrimPrefix(string(one.Kv.Key), s.Prefix), Revision: e.Revision}
			if one.Type == mvccpb.Event_PUT {
				e.Changes[i].Value, e.Changes[i].Life, e.Changes[i].Created = value(one.Kv.Value), one.Kv.Lease, one.Kv.CreateRevision
			}
		}
		s.mirror.apply(e)
		list = list[n:]
	}
	if r.IsProgressNotify() {
		return s.applyProgress(r.Header.Revision)
	}
	return nil
}

// sleep waits for d, or until the store is closed.
func (s *Store) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.ctx.Done():
	}
}
