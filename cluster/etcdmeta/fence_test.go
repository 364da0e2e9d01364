package etcdmeta

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/warrenmq/warren/store/meta"
)

// frozen is a way to etcd that keeps one transaction back, and says that it has failed.
type frozen struct {
	clientv3.KV
	fails chan error // has the error for the next transaction, if that is to be kept back
	kept  clientv3.Txn
}

func (f *frozen) Txn(ctx context.Context) clientv3.Txn {
	select {
	case err := <-f.fails:
		f.kept = f.KV.Txn(context.WithoutCancel(ctx))
		return keptTxn{f.kept, err}
	default:
		return f.KV.Txn(ctx)
	}
}

type keptTxn struct {
	clientv3.Txn
	err error
}

func (k keptTxn) If(guards ...clientv3.Cmp) clientv3.Txn { k.Txn.If(guards...); return k }
func (k keptTxn) Then(ops ...clientv3.Op) clientv3.Txn   { k.Txn.Then(ops...); return k }
func (k keptTxn) Else(ops ...clientv3.Op) clientv3.Txn   { k.Txn.Else(ops...); return k }
func (k keptTxn) Commit() (*clientv3.TxnResponse, error) { return nil, k.err }

// TestALateTransactionUndoesNothing that was changed after it was sent again, or given up: also through another node, and also if its guards
// hold again.
func TestALateTransactionUndoesNothing(t *testing.T) {
	s := newServer(t)
	for name, c := range map[string]struct {
		late, newer meta.Txn
		want        []string
	}{
		"a value":    {meta.Txn{Ops: []meta.Op{put("x", "old")}}, meta.Txn{Ops: []meta.Op{put("x", "new")}}, []string{"x=new"}},
		"a deletion": {meta.Txn{Ops: []meta.Op{remove("x")}}, meta.Txn{Ops: []meta.Op{put("x", "new")}}, []string{"x=new"}},
		"a creation": {meta.Txn{Guards: []meta.Guard{{Key: "x"}}, Ops: []meta.Op{put("x", "old")}}, meta.Txn{Ops: []meta.Op{remove("x")}}, nil},
	} {
		for _, givenUp := range []bool{false, true} {
			a, b := s.open(Options{}), s.open(Options{})
			b.commit(meta.Txn{Ops: []meta.Op{remove("x")}})
			way := a.loses(c.late, givenUp)
			b.commit(c.newer)
			if _, err := way.kept.Commit(); err != nil {
				t.Fatal(err)
			}
			if got := s.open(Options{}).all(); !slices.Equal(got, c.want) {
				t.Errorf("%s, given up %v: %q, want %q", name, givenUp, got, c.want)
			}
		}
	}
}

// TestGuardsAloneAreJudgedBehindALateDeletion: if they hold it does not come any more, and if it has come the watch has told it.
func TestGuardsAloneAreJudgedBehindALateDeletion(t *testing.T) {
	s := newServer(t)
	for _, made := range []bool{false, true} {
		a := s.open(Options{})
		a.commit(meta.Txn{Ops: []meta.Op{put("x", "kept")}})
		guards := []meta.Guard{{Key: "x", Revision: a.Changed()}}
		late := meta.Txn{Guards: guards, Ops: []meta.Op{remove("x")}}
		way := a.loses(late, true)
		if made {
			s.open(Options{}).commit(late)
		}
		if _, err := a.Commit(t.Context(), meta.Txn{Guards: guards}, nil); made != errors.Is(err, meta.ErrConflict) || !made && err != nil {
			t.Errorf("made %v: the guards hear %v", made, err)
		}
		here := a.all()
		if _, err := way.kept.Commit(); err != nil {
			t.Fatal(err)
		}
		if there := s.open(Options{}).all(); made != (len(here) == 0) || !slices.Equal(here, there) {
			t.Errorf("made %v: the node has %q, etcd %q", made, here, there)
		}
	}
}

// loses commits a transaction whose first sending gets no answer.
func (n *node) loses(txn meta.Txn, givenUp bool) *frozen {
	n.t.Helper()
	way := &frozen{KV: n.Client.KV, fails: make(chan error, 1)}
	n.Client.KV = way
	if !givenUp {
		way.fails <- status.Error(codes.Unavailable, "the connection broke")
		n.commit(txn)
		return way
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), 20*time.Second)
	defer cancel()
	raised := n.Client.Watch(ctx, n.fenceKey(), clientv3.WithRev(n.Revision()+1))
	way.fails <- context.DeadlineExceeded
	if _, err := n.Commit(ctx, txn, nil); !errors.Is(err, meta.ErrUnavailable) {
		n.t.Fatal(err)
	}
	if response := <-raised; len(response.Events) == 0 {
		n.t.Fatal("the fence is not raised")
	}
	return way
}

// TestAnotherNodeShutsOutWhatAFrozenOneHasSent, which cannot do so itself.
func TestAnotherNodeShutsOutWhatAFrozenOneHasSent(t *testing.T) {
	s := newServer(t)
	a, b := s.open(Options{}), s.open(Options{})
	way := &frozen{KV: a.Client.KV, fails: make(chan error, 1)}
	a.Client.KV = way
	way.fails <- context.DeadlineExceeded
	if _, err := a.sendFenced(t.Context(), nil, []clientv3.Op{clientv3.OpDelete(a.Prefix + "x")}, nil); err == nil {
		t.Fatal("it is answered")
	}
	b.ShutOut()
	b.commit(meta.Txn{Ops: []meta.Op{put("x", "new")}})
	if response, err := way.kept.Commit(); err != nil || response.Succeeded {
		t.Errorf("the late deletion is done: %v", err)
	}
}

// TestFenceSucceedsOnlyIfItShutsOut what another node has sent. A full etcd still applies deletions.
func TestFenceSucceedsOnlyIfItShutsOut(t *testing.T) {
	s, _ := smallServer(t)
	a, b := s.open(Options{}), s.open(Options{})
	way := &frozen{KV: a.Client.KV, fails: make(chan error, 1)}
	a.Client.KV = way
	way.fails <- context.DeadlineExceeded
	if _, err := a.sendFenced(t.Context(), nil, []clientv3.Op{clientv3.OpDelete(a.Prefix + "x")}, nil); err == nil {
		t.Fatal("it is answered")
	}
	if err := b.Fence(t.Context()); err != nil {
		t.Fatal(err)
	}
	if response, err := way.kept.Commit(); err != nil || response.Succeeded {
		t.Errorf("the late deletion is done: %v", err)
	}
	b.fillUp(strconv.Itoa)
	if err := b.Fence(t.Context()); !errors.Is(err, meta.ErrUnavailable) {
		t.Errorf("with a full etcd: %v", err)
	}
}
