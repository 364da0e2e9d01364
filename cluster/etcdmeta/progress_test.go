package etcdmeta

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// earlyProgress is an older etcd: its first watch reports progress up to a revision without the events before it.
type earlyProgress struct {
	clientv3.Watcher
	revision int64
}

func (w *earlyProgress) Watch(ctx context.Context, key string, options ...clientv3.OpOption) clientv3.WatchChan {
	if w.revision == 0 {
		return w.Watcher.Watch(ctx, key, options...)
	}
	events := make(chan clientv3.WatchResponse, 1)
	events <- clientv3.WatchResponse{Header: &etcdserverpb.ResponseHeader{Revision: w.revision}}
	context.AfterFunc(ctx, func() { close(events) })
	w.revision = 0
	return events
}

// TestProgressAheadOfChangesLosesNone, whatever they are. Progress without a change costs no reload.
func TestProgressAheadOfChangesLosesNone(t *testing.T) {
	s := newServer(t)
	a := s.open(Options{})
	a.commit(meta.Txn{Ops: []meta.Op{put("kept", "1"), put("x", "1")}})
	for i, ops := range [][]meta.Op{{put("new", "1")}, {put("kept", "2")}, {remove("new")}, {remove("x"), put("y", "1")}} {
		b := s.open(Options{})
		b.stop()
		b.runs.Wait()
		revision := a.commit(meta.Txn{Ops: ops})
		b.Client.Watcher = &earlyProgress{b.Client.Watcher, revision}
		b.ctx, b.stop = context.WithCancel(context.Background())
		b.runs.Go(b.follow)
		if err := b.mirror.wait(t.Context(), revision); err != nil {
			t.Fatal(err)
		}
		if said := b.said(); len(said) != 1 {
			t.Errorf("change %d: the watch has said %q", i, said)
		}
	}
	a.stop()
	a.runs.Wait()
	a.ctx, a.stop = context.WithCancel(context.Background())
	elsewhere, err := a.Client.Put(t.Context(), "/other/key", "1")
	if err != nil {
		t.Fatal(err)
	}
	if err := a.applyProgress(elsewhere.Header.Revision); err != nil || a.Revision() != elsewhere.Header.Revision {
		t.Errorf("progress to %d without a change: at %d, %v", elsewhere.Header.Revision, a.Revision(), err)
	}
}

// TestReachEndsWithItsContext, also while the watch reconnects: etcd may have gone right after it has named the revision.
func TestReachEndsWithItsContext(t *testing.T) {
	s := newServer(t)
	n := s.open(Options{Timeout: time.Second})
	s.stop()
	for range 50 { // until the client has noticed
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		ended := make(chan error, 1)
		go func() { ended <- n.Reach(ctx, math.MaxInt64) }()
		select {
		case err := <-ended:
			if cancel(); !errors.Is(err, meta.ErrUnavailable) {
				t.Fatal(err)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("it waits for etcd")
		}
	}
}
