package etcdmeta

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/warrenmq/warren/store/meta"
)

// breaking is a way to etcd that breaks during the first transaction, and calls meanwhile with it before the next one is sent.
type breaking struct {
	frozen
	meanwhile func(first clientv3.Txn)
}

func (b *breaking) Txn(ctx context.Context) clientv3.Txn {
	if b.kept != nil {
		b.meanwhile(b.kept)
		b.kept = nil
	}
	return b.frozen.Txn(ctx)
}

// resends commits a transaction over a way that breaks.
func (n *node) resends(txn meta.Txn, meanwhile func(first clientv3.Txn)) (int64, error) {
	way := &breaking{frozen{KV: n.Client.KV, fails: make(chan error, 1)}, meanwhile}
	way.fails <- status.Error(codes.Unavailable, "the connection broke")
	n.Client.KV = way
	return n.Commit(n.t.Context(), txn, nil)
}

// TestAResentTransactionDoesNotConflictWithItself: after a conflict its caller would make the change again, or say that it was not made.
func TestAResentTransactionDoesNotConflictWithItself(t *testing.T) {
	s := newServer(t)
	for name, c := range map[string]struct {
		ops, later []meta.Op
		want       []string
	}{
		"a value":         {[]meta.Op{put("x", "new")}, nil, []string{"x=new"}},
		"an empty value":  {[]meta.Op{put("x", "")}, nil, []string{"x="}},
		"a deletion":      {[]meta.Op{remove("x"), remove("missing")}, nil, nil},
		"changed since":   {[]meta.Op{put("x", "new")}, []meta.Op{put("x", "newer")}, []string{"x=newer"}},
		"recreated since": {[]meta.Op{remove("x")}, []meta.Op{put("x", "newer")}, []string{"x=newer"}},
	} {
		a, b := s.open(Options{}), s.open(Options{})
		guard, made := meta.Guard{Key: "x", Revision: a.commit(meta.Txn{Ops: []meta.Op{put("x", "old")}})}, int64(0)
		revision, err := a.resends(meta.Txn{Guards: []meta.Guard{guard}, Ops: c.ops}, func(first clientv3.Txn) {
			response, err := first.Commit()
			if err != nil {
				t.Fatal(err)
			}
			made = response.Header.Revision
			b.commit(meta.Txn{Ops: c.later})
		})
		if got := a.all(); err != nil || revision != made || !slices.Equal(got, c.want) {
			t.Errorf("%s: %q at revision %d, want %q at %d: %v", name, got, revision, c.want, made, err)
		}
	}
}

func TestALargeTransactionGoesOnAfterAResentPart(t *testing.T) {
	a := newServer(t).open(Options{MaxOps: 8})
	var txn meta.Txn
	for i := range 20 {
		key := fmt.Sprint(i)
		txn.Guards, txn.Ops = append(txn.Guards, meta.Guard{Key: key}), append(txn.Ops, put(key, "v"))
	}
	_, err := a.resends(txn, func(first clientv3.Txn) { _, _ = first.Commit() })
	if got := a.all(); err != nil || len(got) != len(txn.Ops) {
		t.Errorf("%d pairs of %d: %v", len(got), len(txn.Ops), err)
	}
}

func TestAResentTransactionConflictsWithAnotherChange(t *testing.T) {
	s := newServer(t)
	for name, c := range map[string]struct{ ours, theirs []meta.Op }{
		"another value":         {[]meta.Op{put("x", "a")}, []meta.Op{put("x", "b")}},
		"the value before":      {[]meta.Op{put("x", "old"), put("y", "old")}, []meta.Op{put("x", "b")}},
		"an empty value":        {[]meta.Op{remove("x")}, []meta.Op{put("x", "")}},
		"some of the values":    {[]meta.Op{put("x", "a"), put("z", "a")}, []meta.Op{put("x", "a")}},
		"some of the deletions": {[]meta.Op{remove("x"), remove("y")}, []meta.Op{remove("x")}},
		"more deletions":        {[]meta.Op{remove("x")}, []meta.Op{remove("x"), remove("y")}},
		"guards alone":          {nil, []meta.Op{remove("x")}},
	} {
		a, b := s.open(Options{}), s.open(Options{})
		guard := meta.Guard{Key: "x", Revision: a.commit(meta.Txn{Ops: []meta.Op{put("x", "old"), put("y", "old")}})}
		_, err := a.resends(meta.Txn{Guards: []meta.Guard{guard}, Ops: c.ours}, func(clientv3.Txn) { b.commit(meta.Txn{Ops: c.theirs}) })
		if !errors.Is(err, meta.ErrConflict) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
