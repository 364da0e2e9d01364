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

// Pauses before etcd is asked again.
const (
	pauseLeast = 50 * time.Millisecond
	pauseMost  = 2 * time.Second
)

// fillMost is how much time reading everything anew gets at most. It gets more with each try that runs out of it: the metadata may be large.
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

// refill reads everything anew, and gives the time for the next try.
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

// watch takes in what changes from a revision on, until the watch breaks.
func (s *Store) watch(from int64) error {
	events := s.Client.Watch(s.ctx, s.Prefix, clientv3.WithPrefix(), clientv3.WithRev(from), clientv3.WithProgressNotify())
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
		s.takeIn(&response)
	}
	return s.ctx.Err()
}

// errEmptied ends a watch before it tells of that: reading anew asks the witness whether it was a node, or somebody who has emptied etcd.
var errEmptied = errors.New("all keys were deleted at once")

// emptiedBy reports whether some events delete all pairs that there are.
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

// takeIn applies a response of the watch: the changes of a revision are one event.
func (s *Store) takeIn(r *clientv3.WatchResponse) {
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
		s.mirror.apply(meta.Event{Revision: r.Header.Revision})
	}
}

// sleep waits, but not for longer than the store is open.
func (s *Store) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.ctx.Done():
	}
}
