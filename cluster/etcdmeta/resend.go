package etcdmeta

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/warrenmq/warren/store/meta"
)

// A member of etcd forwards a transaction to its leader. If the leader has just died, the transaction is lost, and the member reports that
// only after seconds. So an unanswered transaction is resent as soon as another member leads, or its connection breaks. If the first did
// arrive, the second writes the same, or its guards fail and madeAt finds the first among the recent events. The fence (fence.go) keeps the
// first from taking effect later.

// termEvery is how often etcd is polled for its term while a transaction is unanswered.
const termEvery = 200 * time.Millisecond

var errAgain = errors.New("etcd has another leader, or the connection to it broke")

// send returns the answer to a transaction, resending it across leader changes. resent means that an earlier copy may have taken effect.
func (s *Store) send(ctx context.Context, deadline time.Time, guards []clientv3.Cmp, then, otherwise []clientv3.Op) (_ *clientv3.TxnResponse, resent bool, _ error) {
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	for {
		response, err := s.sendFenced(ctx, guards, then, otherwise)
		if errors.Is(err, errAgain) || errors.Is(err, errFenced) {
			resent = resent || errors.Is(err, errAgain)
			continue
		}
		if err != nil {
			s.fence.raiseSoon()
		}
		return response, resent, err
	}
}

// madeAt returns the revision of a recent event, later than after, that did exactly what ops do; 0: there is none. The same change by
// another node cannot be told apart, and serves as well.
func (s *Store) madeAt(ops []clientv3.Op, after int64) int64 {
	writes := make(map[string][]byte, len(ops))
	for i := range ops {
		if key := s.keyOf(&ops[i]); ops[i].IsPut() {
			writes[key] = value(ops[i].ValueBytes())
		} else {
			writes[key] = nil
		}
	}
	m := &s.mirror
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, one := range m.recent.steps {
		if one.Event.Revision > after && m.amountTo(one.Event.Changes, writes) {
			return one.Event.Revision
		}
	}
	return 0
}

// amountTo reports whether changes are the writes, in which nil is a deletion. Deleting a missing key is no change. The caller holds mu.
func (m *mirror) amountTo(changes []meta.KV, writes map[string][]byte) bool {
	made := map[string]bool{}
	for _, kv := range changes {
		if want, ours := writes[kv.Key]; !ours || (want == nil) != (kv.Value == nil) || !bytes.Equal(want, kv.Value) {
			return false
		}
		made[kv.Key] = true
	}
	for key, want := range writes {
		if _, there := m.pairs[key]; !made[key] && (want != nil || there) {
			return false
		}
	}
	return true
}

// sendOnce sends a transaction, and stops waiting for it when its answer is unlikely to come.
func (s *Store) sendOnce(ctx context.Context, guards []clientv3.Cmp, then, otherwise []clientv3.Op) (*clientv3.TxnResponse, error) {
	term := s.shared().term.Load()
	try, end := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { s.awaitTerm(try, term, end) })
	response, err := s.Client.Txn(try).If(guards...).Then(then...).Else(otherwise...).Commit()
	end(nil)
	watching.Wait()
	switch {
	case err == nil:
		s.shared().term.Store(response.Header.RaftTerm)
	case errors.Is(context.Cause(try), errAgain):
		return nil, errAgain
	case status.Code(err) == codes.Unavailable && ctx.Err() == nil:
		s.sleep(pauseLeast)
		return nil, errAgain
	}
	return response, err
}

// awaitTerm cancels a context when etcd is in a later term.
func (s *Store) awaitTerm(ctx context.Context, term uint64, end context.CancelCauseFunc) {
	for {
		select {
		case <-time.After(termEvery):
		case <-ctx.Done():
			return
		}
		if s.Answers(ctx) != nil {
			continue
		}
		now := s.shared().term.Load()
		if term = cmp.Or(term, now); now > term {
			end(errAgain)
		}
	}
}

// shared returns the Store that keeps the etcd term for all Stores of the node.
func (s *Store) shared() *Store { return cmp.Or(s.LeaseOf, s) }
