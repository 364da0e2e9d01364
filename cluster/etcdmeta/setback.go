package etcdmeta

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Revisions only rise, unless etcd is restored from a snapshot. Then revisions repeat: the watch would deliver no changes until the old
// revision is reached again, and new commits would seem to be in the mirror already. So each answer of etcd's leader is compared with the
// revision that the watch had reached when the request was sent.

// ErrSetBack means that etcd was restored from a snapshot: this node may know of metadata that etcd does not have.
var ErrSetBack = errors.New("etcd was set back to an earlier state")

// checkRevision returns ErrSetBack if a revision from etcd's leader is lower than least.
func (s *Store) checkRevision(revision, least int64) error {
	if revision >= least {
		return nil
	}
	return s.setBack(fmt.Errorf("%w: it is at revision %d, and was at %d", ErrSetBack, revision, least))
}

// CheckWitness detects that etcd was set back even if its revision is not lower, because the restore raised it or others have written since.
func (s *Store) CheckWitness(ctx context.Context) error {
	if s.Witness == nil {
		return nil
	}
	w := s.Witness()
	if w == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	response, err := s.Client.Get(ctx, w.Key)
	if err != nil || len(response.Kvs) > 0 && response.Kvs[0].ModRevision >= w.Revision && bytes.Equal(response.Kvs[0].Value, w.Value) {
		return err
	}
	return s.setBack(fmt.Errorf("%w: it lacks what was written to %s at revision %d", ErrSetBack, w.Key, w.Revision))
}

// checkTerm checks the witness before the watch delivers anything from another term. The client resumes a watch silently, even with an etcd
// that was replaced, and the node would act on a foreign history. If the witness cannot be read, the watch is trusted.
func (s *Store) checkTerm(term uint64) error {
	if term == s.watched.Load() {
		return nil
	}
	if err := s.CheckWitness(s.ctx); errors.Is(err, ErrSetBack) {
		return err
	}
	s.watched.Store(term)
	return nil
}

// setBack passes err to Options.SetBack, once, and returns it.
func (s *Store) setBack(err error) error {
	if s.SetBack != nil && s.told.CompareAndSwap(false, true) {
		s.SetBack(err)
	}
	return err
}

// verifyRevision asks the leader if a member reports a revision below the mirror's: that member may only be lagging.
func (s *Store) verifyRevision(revision int64) {
	seen := s.mirror.seen()
	if revision >= seen {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	if response, err := s.Client.Get(ctx, s.Prefix, clientv3.WithKeysOnly()); err == nil {
		_ = s.checkRevision(response.Header.Revision, seen) // it calls SetBack
	}
}
