package etcdmeta

import (
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// A progress notification says that the watch has delivered everything up to a revision. Older versions of etcd, which distributions still
// ship, send it ahead of events that are still on their way; the mirror would then discard these as seen, and lack them for good. So the
// notification of an external etcd counts only if the pairs at that revision are the mirror's.

// errEarlyProgress ends the watch, because etcd's client would resume it behind the missing events.
var errEarlyProgress = errors.New("etcd reported progress ahead of its changes, as older versions do")

// applyProgress advances the mirror to the revision of a progress notification.
func (s *Store) applyProgress(revision int64) error {
	seen, count, digest := s.mirror.extent()
	if s.Embedded || revision <= seen {
		s.mirror.apply(meta.Event{Revision: revision})
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	// Count is that of all pairs; only those that are newer than the mirror are returned.
	newer, err := s.Client.Get(ctx, s.Prefix, clientv3.WithPrefix(), clientv3.WithRev(revision), clientv3.WithMinModRev(seen+1),
		clientv3.WithKeysOnly(), clientv3.WithLimit(1))
	if err != nil {
		return fmt.Errorf("checking the progress of the watch: %w", err)
	}
	if len(newer.Kvs) == 0 && newer.Count == count {
		s.mirror.learn(step{digest, meta.Event{Revision: revision}}) // unless another node has passed on a change meanwhile
	}
	if s.mirror.seen() < revision {
		return errEarlyProgress
	}
	return nil
}

// extent returns the mirror's revision, its number of pairs, and their digest.
func (m *mirror) extent() (revision, count int64, digest uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.revision, int64(len(m.pairs)), m.digest
}
