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

// fence keeps a transaction that got no answer from taking effect later. A leader of etcd that was frozen hands what it finds in its buffers
// on to its successor, and would so undo newer changes: an old policy or password would be back.
//
// The fence is a key beside the prefix. Every transaction demands that it was not written since a revision that was reached before the
// transaction was sent. Who has missed an answer writes the key before anything else.
type fence struct {
	due chan struct{} // holds a token if a transaction was given up

	mu         sync.Mutex // guards what follows
	reached    int64      // a revision from which on the key is not known to have been written
	unanswered uint64     // how many transactions were
	shutOut    uint64     // how many of these the key was written behind
}

// errFenced says that a transaction has done nothing, because the fence was raised while it was under way.
var errFenced = errors.New("the fence was raised")

// ShutOut has the fence raised for another node, which may be frozen or dead with a transaction under way. It does not wait.
func (s *Store) ShutOut() {
	s.fence.noteUnanswered()
	s.fence.raiseSoon()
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

// raiseSoon has the fence raised though this node sends nothing more: the next change may be made through another.
func (f *fence) raiseSoon() {
	select {
	case f.due <- struct{}{}:
	default: // it is about to happen
	}
}

// sendFenced sends a transaction once, behind all of this Store that got no answer.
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

// raiseFence writes the key, if a transaction may still be under way.
func (s *Store) raiseFence(ctx context.Context) error {
	_, unanswered, open := s.fence.state()
	if !open {
		return nil
	}
	response, err := s.sendOnce(ctx, nil, []clientv3.Op{clientv3.OpPut(s.fenceKey(), "")}, nil)
	if errors.Is(err, rpctypes.ErrNoSpace) { // deletions have to get through, to make room
		return nil
	}
	if err == nil {
		s.fence.noteRaised(response.Header.Revision, unanswered)
	}
	return err
}

// keepFence raises the fence behind transactions that were given up, as soon as etcd answers.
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
