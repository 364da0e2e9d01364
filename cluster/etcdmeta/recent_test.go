package etcdmeta

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/warrenmq/warren/store/meta"
)

// toldOf is a Store without etcd, whose watch has told these events.
func toldOf(events ...meta.Event) *Store {
	s := &Store{}
	s.mirror.init()
	s.mirror.apply(meta.Event{Revision: 1})
	for _, e := range events {
		s.mirror.apply(e)
	}
	return s
}

func change(revision int64, key string, value []byte) meta.Event {
	return meta.Event{Revision: revision, Changes: []meta.KV{{Key: key, Value: value, Revision: revision, Life: revision % 3}}}
}

// passOn has one Store ask another, whose answer arrives twice, and after what happens meanwhile.
func passOn(t *testing.T, from, to *Store, meanwhile ...meta.Event) {
	t.Helper()
	events, err := from.Since(to.Position())
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range meanwhile {
		to.mirror.apply(e)
	}
	for i := 0; i < 2 && events != nil; i++ {
		if err := to.Learn(events); err != nil {
			t.Fatal(err)
		}
	}
}

// TestANodeLearnsWhatAnotherWasTold, from wherever it is, and though its own watch tells it some of that too.
func TestANodeLearnsWhatAnotherWasTold(t *testing.T) {
	keys, values := []string{"a", "b\x00", "\xff"}, [][]byte{nil, nil, {}, []byte("\xfe")}
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		var events []meta.Event
		for i := range int64(12) {
			events = append(events, change(2+2*i, keys[r.IntN(len(keys))], values[r.IntN(len(values))]))
		}
		events = append(events, meta.Event{Revision: 30})
		has := r.IntN(len(events))
		ahead, behind := toldOf(events...), toldOf(events[:has]...)
		passOn(t, ahead, behind, events[has:has+r.IntN(len(events)-has)]...)
		if !reflect.DeepEqual(behind.mirror.pairs, ahead.mirror.pairs) || behind.Revision() != 30 {
			t.Fatalf("seed %d: %v at %d, want %v", seed, behind.mirror.pairs, behind.Revision(), ahead.mirror.pairs)
		}
	}
}

func TestNothingIsLearnedOverAGap(t *testing.T) {
	large := make([]byte, recentBytes/2)
	for name, ahead := range map[string]*Store{
		"etcd was set back":  toldOf(change(2, "other", large), change(3, "b", []byte("x"))),
		"it is too long ago": toldOf(change(2, "a", large), change(3, "b", large), change(4, "c", large)),
	} {
		behind := toldOf(change(2, "a", large))
		if passOn(t, ahead, behind); behind.Revision() != 2 || len(behind.mirror.pairs) != 1 {
			t.Errorf("%s: %d pairs at revision %d", name, len(behind.mirror.pairs), behind.Revision())
		}
	}
}
