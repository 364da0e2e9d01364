package etcdmeta

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/warrenmq/warren/store/meta"
)

// TestEtcdIsSetBack to an earlier state while nodes run: each is told so, whether it commits something or not, and nothing that it commits
// seems to be done.
func TestEtcdIsSetBack(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	s := newServer(t)
	told := make(chan error, 2)
	o := Options{TTL: 3 * time.Second, SetBack: func(err error) { told <- err }}
	a, idle := s.open(o), s.open(o)
	write := func(key, value string) meta.Txn { return meta.Txn{Ops: []meta.Op{put(key, value)}} }
	a.commit(write("x", "1"))
	s.stop()
	copied := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(copied, os.DirFS(s.options.Dir)); err != nil {
		t.Fatal(err)
	}
	s.start()
	for _, value := range []string{"2", "3", "4", "5"} {
		a.commit(write("x", value))
	}
	idle.eventually("x=5")
	s.stop()
	s.options.Dir = copied
	s.start()
	for done := false; !done; {
		_, err := a.Commit(context.Background(), write("y", "1"), nil)
		if err == nil {
			t.Fatal("what is committed seems to be done")
		}
		done = errors.Is(err, ErrSetBack)
	}
	for range 2 {
		select {
		case err := <-told:
			if !errors.Is(err, ErrSetBack) {
				t.Error(err)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("a node does not notice")
		}
	}
}

// TestAWatchTellsNothingOfAnotherEtcd that has taken the place of its own, and is further on.
func TestAWatchTellsNothingOfAnotherEtcd(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	s := newServer(t)
	stranger := s.open(Options{})
	for _, key := range []string{"a", "b", "c"} {
		stranger.commit(meta.Txn{Ops: []meta.Op{put(key, "")}})
	}
	s.stop()
	other := s.options.Dir
	s.options.Dir = t.TempDir()
	s.start()
	witness := &meta.KV{Key: "/warren/witness", Value: []byte("me")}
	witness.Revision = s.open(Options{}).commit(meta.Txn{Ops: []meta.Op{put("witness", "me")}})
	told := make(chan error, 1)
	a := s.open(Options{Witness: func() *meta.KV { return witness }, SetBack: func(err error) { told <- err }})
	s.stop()
	s.options.Dir = other
	s.start()
	select {
	case <-told:
	case <-time.After(time.Minute):
		t.Fatal("the node does not notice")
	}
	if said := a.said(); len(said) > 0 {
		t.Errorf("the watch has told %q", said)
	}
}

// TestEtcdIsSetBackByOneRevision: the next commit gets the revision that the mirror has already, so the watch would never deliver it.
func TestEtcdIsSetBackByOneRevision(t *testing.T) {
	a := newServer(t).open(Options{})
	a.mirror.apply(writtenAt(a.Revision() + 1))
	if _, err := a.Commit(t.Context(), meta.Txn{Ops: []meta.Op{put("y", "1")}}, nil); !errors.Is(err, ErrSetBack) {
		t.Error(err)
	}
}
