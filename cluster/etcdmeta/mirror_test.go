package etcdmeta

import (
	"context"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

func writtenAt(revision int64) meta.Event {
	return meta.Event{Revision: revision, Changes: []meta.KV{{Key: "x", Value: []byte("v"), Revision: revision}}}
}

// mirrorAt returns a mirror whose only pair, x, was written at a revision.
func mirrorAt(revision int64) *mirror {
	m := &mirror{}
	m.init()
	m.apply(writtenAt(revision))
	return m
}

// TestALateWatchUndoesNothing that another node has passed on meanwhile.
func TestALateWatchUndoesNothing(t *testing.T) {
	m := mirrorAt(5)
	if m.emptiedBy([]*clientv3.Event{{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{ModRevision: 4}}}) {
		t.Error("an old deletion counts as that of all keys")
	}
	m.apply(meta.Event{Revision: 4, Changes: []meta.KV{{Key: "x", Revision: 4}}})
	if pairs, revision := m.load(nil); len(pairs) != 1 || revision != 5 {
		t.Errorf("%+v at revision %d", pairs, revision)
	}
}

func TestAStepFromAnotherStateIsNotLearned(t *testing.T) {
	m := mirrorAt(5)
	if m.learn(step{mirrorAt(6).digest, writtenAt(7)}); m.seen() != 5 {
		t.Error("revision 6 was skipped")
	}
}

// TestAConflictWaitsForTheNewerValue: the caller reads again at once.
func TestAConflictWaitsForTheNewerValue(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for revision, want := range map[int64]bool{5: false, 6: true} {
		if err := mirrorAt(revision).shows(ctx, 9, map[string]int64{"x": 6}); (err == nil) != want {
			t.Errorf("at revision %d: %v", revision, err)
		}
	}
}
