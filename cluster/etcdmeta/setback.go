package etcdmeta

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Revisions rise for ever, unless etcd is restored from a snapshot. Then its revision is one that was there before: the watch would not tell
// of what changes until that is as high as it was, and what is committed would seem to be known already. So each answer of etcd's leader
// is held against what the watch had told when it was asked.

// ErrSetBack says that etcd was restored from a snapshot: what is known here of the metadata may never have been.
var ErrSetBack = errors.New("etcd was set back to an earlier state")

// judge looks at a revision that etcd's leader gives, and that is to be least at least.
func (s *Store) judge(revision, least int64) error {
	if revision >= least {
		return nil
	}
	return s.setBack(fmt.Errorf("%w: it is at revision %d, and was at %d", ErrSetBack, revision, least))
}

// CheckWitness finds that etcd was set back though its revision is not lower: it was raised with the restore, or others have written since.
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

// checkTerm asks the witness before the watch tells anything from another term. The client resumes a watch without a word, also with an etcd
// that was exchanged, and the node would act on a history that is not its own. If the witness does not answer, the watch is believed.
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

// setBack tells it, and gives it back.
func (s *Store) setBack(err error) error {
	if s.SetBack != nil && s.told.CompareAndSwap(false, true) {
		s.SetBack(err)
	}
	return err
}

// suspect asks the leader, if what some member says is behind what is known here: it may only be slow.
func (s *Store) suspect(revision int64) {
	seen := s.mirror.seen()
	if revision >= seen {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	if response, err := s.Client.Get(ctx, s.Prefix, clientv3.WithKeysOnly()); err == nil {
		_ = s.judge(response.Header.Revision, seen) // which tells it
	}
}
