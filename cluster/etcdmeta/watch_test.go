package etcdmeta

import (
	"context"
	"errors"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// slowReads is an etcd that needs some time for a read, and fails at once where it would not get that.
type slowReads struct {
	clientv3.KV
	needs time.Duration
}

func (s slowReads) Get(ctx context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	if deadline, has := ctx.Deadline(); has && time.Until(deadline) < s.needs {
		return nil, context.DeadlineExceeded
	}
	return s.KV.Get(ctx, key, options...)
}

// TestAWatchBehindCompactionOfMuchMetadata catches up, though reading them takes longer than a commit may.
func TestAWatchBehindCompactionOfMuchMetadata(t *testing.T) {
	s := newServer(t)
	a, b := s.open(Options{}), s.open(Options{})
	b.stop() // b hears nothing any more
	b.runs.Wait()
	a.commit(meta.Txn{Ops: []meta.Op{put("x", "1")}})
	last := a.commit(meta.Txn{Ops: []meta.Op{put("x", "2")}})
	if _, err := a.Client.Compact(context.Background(), last, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	b.Client.KV = slowReads{b.Client.KV, 3 * b.Timeout}
	b.ctx, b.stop = context.WithCancel(context.Background())
	b.runs.Go(b.follow)
	b.eventually("x=2")
}

// TestAPairSaysWhenItWasMade, whether the watch tells it, it is read anew, or another node passes it on.
func TestAPairSaysWhenItWasMade(t *testing.T) {
	s := newServer(t)
	a := s.open(Options{})
	first := a.commit(meta.Txn{Ops: []meta.Op{put("changed", "1"), put("remade", "1")}})
	reads, learns := s.open(Options{}), s.open(Options{})
	for _, deaf := range []*node{reads, learns} {
		deaf.stop()
		deaf.runs.Wait()
	}
	a.commit(meta.Txn{Ops: []meta.Op{remove("remade")}})
	second := a.commit(meta.Txn{Ops: []meta.Op{put("changed", "2"), put("remade", "1")}})
	events, err := a.Since(learns.Position())
	if err = errors.Join(err, learns.Learn(events), reads.fill(t.Context(), time.Minute)); err != nil {
		t.Fatal(err)
	}
	for name, n := range map[string]*node{"watched": a, "read": reads, "learnt": learns} {
		if pairs, _ := n.mirror.load(nil); pairs[0].Created != first || pairs[1].Created != second {
			t.Errorf("%s: %+v, made at %d and %d", name, pairs, first, second)
		}
	}
}

// failingWatcher answers every watch with an error, and keeps its context.
type failingWatcher struct {
	clientv3.Watcher
	ctx context.Context
}

func (w *failingWatcher) Watch(ctx context.Context, _ string, _ ...clientv3.OpOption) clientv3.WatchChan {
	events := make(chan clientv3.WatchResponse, 1)
	events <- clientv3.WatchResponse{CompactRevision: 1}
	w.ctx = ctx
	return events
}

func TestAWatchThatIsGivenUpIsCancelled(t *testing.T) {
	w, s := &failingWatcher{}, &Store{ctx: t.Context()}
	s.Client = &clientv3.Client{Watcher: w}
	if err := s.watch(1); err == nil || w.ctx.Err() == nil {
		t.Errorf("it has ended with %v, and its context with %v", err, w.ctx.Err())
	}
}
