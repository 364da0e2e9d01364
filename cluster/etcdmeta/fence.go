package etcdmeta

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// fence keeps an unanswered transaction from taking effect later. An etcd leader that was frozen forwards the requests in its buffers to
// its successor, which would undo newer changes: an old policy or password would be back.
//
// The fence is a key outside the prefix. Every transaction requires that the key was not written after a revision that was reached before
// the transaction was sent. A node that has missed an answer writes the key before it sends anything else.
type fence struct {
	due chan struct{} // holds a token if a transaction was abandoned

	mu         sync.Mutex // guards what follows
	reached    int64      // a revision after which the key is not known to have been written
	unanswered uint64     // count of unanswered transactions
	shutOut    uint64     // how many of these are fenced off by a later write of the key
}

// errFenced means that a transaction had no effect, because the fence was raised while it was in flight.
var errFenced = errors.New("the fence was raised")

// ShutOut raises the fence on behalf of another node, which may be frozen or dead with a transaction in flight. It does not wait.
func (s *Store) ShutOut() {
	s.fence.noteUnanswered()
	s.fence.raiseSoon()
}

// Fence raises the fence. If it succeeds, no transaction that any node sent before the call takes effect later. A full etcd refuses it.
func (s *Store) Fence(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	_, unanswered, _ := s.fence.state()
	return unavailable(s.writeFence(ctx, unanswered))
}

func (s *Store) fenceKey() string { return strings.TrimSuffix(s.Prefix, "/") + ".fence" }

func (f *fence) state() (reached int64, unanswered uint64, open bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reached, f.unanswered, f.shutOut < f.unanswered
}

func (f *fence) noteUnanswered() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unanswered++
}

func (f *fence) noteRaised(revision int64, shutOut uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reached, f.shutOut = max(f.reached, revision), max(f.shutOut, shutOut)
}

// raiseSoon has the fence raised even if this node sends nothing more: the next change may be made through another node.
func (f *fence) raiseSoon() {
	select {
	case f.due <- struct{}{}:
	default: // already requested
	}
}

// sendFenced sends a transaction once, after fencing off all unanswered transactions of this Store.
func (s *Store) sendFenced(ctx context.Context, guards []clientv3.Cmp, then, otherwise []clientv3.Op) (*clientv3.TxnResponse, error) {
	if err := s.raiseFence(ctx); err != nil {
		return nil, err
	}
	reached, _, _ := s.fence.state()
	reached = max(reached, s.mirror.seen())
	guards = append(slices.Clip(guards), clientv3.Compare(clientv3.ModRevision(s.fenceKey()), "<", reached+1))
	response, err := s.sendOnce(ctx, guards, then, append(slices.Clip(otherwise), clientv3.OpGet(s.fenceKey())))
	if err != nil {
		s.fence.noteUnanswered()
		return nil, err
	}
	if response.Succeeded {
		return response, nil
	}
	for _, kv := range response.Responses[len(otherwise)].GetResponseRange().GetKvs() {
		if kv.ModRevision > reached {
			s.fence.noteRaised(kv.ModRevision, 0)
			return nil, errFenced
		}
	}
	response.Responses = response.Responses[:len(otherwise)]
	return response, nil
}

// raiseFence writes the key, if an unanswered transaction may still be in flight.
func (s *Store) raiseFence(ctx context.Context) error {
	_, unanswered, open := s.fence.state()
	if !open {
		return nil
	}
	err := s.writeFence(ctx, unanswered)
	if errors.Is(err, rpctypes.ErrNoSpace) { // deletions must get through, to free space
		return nil
	}
	return err
}

// writeFence writes the key, which shuts out so many unanswered transactions of this Store.
func (s *Store) writeFence(ctx context.Context, unanswered uint64) error {
	response, err := s.sendOnce(ctx, nil, []clientv3.Op{clientv3.OpPut(s.fenceKey(), "")}, nil)
	if err == nil {
		s.fence.noteRaised(response.Header.Revision, unanswered)
	}
	return err
}

// keepFence raises the fence after abandoned transactions, as soon as etcd answers.
func (s *Store) keepFence() {
	for {
		select {
		case <-s.fence.due:
		case <-s.ctx.Done():
			return
		}
		ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
		err := s.raiseFence(ctx)
		cancel()
		if err != nil {
			s.sleep(termEvery)
			s.fence.raiseSoon()
		}
	}
}
