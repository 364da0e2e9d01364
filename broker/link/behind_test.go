package link

import (
	"context"
	"encoding/json"
	"slices"
	"testing"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// isCurrent waits until a node leads, and what it has proposed first is applied.
func (w *world) isCurrent(node uint64) {
	w.t.Helper()
	current := make(chan struct{})
	w.must(w.groups[node].Ask(func(*queue.Set) { close(current) }))
	<-current
}

// hasRun waits until a node's member has done what it was given so far.
func (w *world) hasRun(node uint64) {
	w.t.Helper()
	done := make(chan struct{})
	w.must(w.groups[node].Do(func(*queue.Set) { close(done) }))
	<-done
}

// TestANewLeaderWithOldMetadata takes no queue for deleted because it has not heard of it, and none for one that is configured as it was.
// What the queue has is there once it hears.
func TestANewLeaderWithOldMetadata(t *testing.T) {
	w := newWorld(t)
	limited := topology.PolicyWish{Pattern: ".*", Definition: map[string]any{"max-length": json.Number("1")}}
	_, err := w.editor.PutPolicy(context.Background(), "/", "p", false, limited)
	w.must(err)
	old := w.declare("old")
	w.behind[2].Store(w.editor.Catalog())
	_, err = w.editor.DeletePolicy(context.Background(), "/", "p", false)
	w.must(err)
	id := w.declare("q")
	s := w.session(4, 100)
	s.publish(id, 1, 3)
	s.publish(old, 4, 6)
	s.until("confirms", func() bool { return len(s.confirmed) == 6 })
	w.log.lead(2, 0)
	w.isCurrent(2)
	w.catchUp(2)
	s.publish(id, 7, 8)
	s.until("confirms", func() bool { return len(s.confirmed) == 8 })
	if got := w.content(id, 300, 5); !slices.Equal(got, []string{"1", "2", "3", "7", "8"}) {
		t.Errorf("the new queue has %v", got)
	}
	if got := w.content(old, 301, 3); !slices.Equal(got, []string{"4", "5", "6"}) {
		t.Errorf("the old queue has %v", got)
	}
}

// TestANewLeaderWithOldMetadataAndEarlyMessages does not turn away what the leader before took for a queue that was about to be declared.
func TestANewLeaderWithOldMetadataAndEarlyMessages(t *testing.T) {
	w := newWorld(t)
	s := w.session(4, 100)
	s.publish(w.declare("known"), 1, 1)
	s.until("a confirm", func() bool { return len(s.confirmed) == 1 })
	w.behind[2].Store(w.editor.Catalog())
	w.hushed = true
	id := w.declare("q")
	w.log.hold(true)
	s.publish(id, 2, 4)
	w.proposed(s, 2, 1)
	w.log.lead(2, 1)
	w.log.hold(false)
	w.isCurrent(2)
	w.catchUp(2)
	s.until("confirms", func() bool { return len(s.confirmed) == 4 })
	if got := w.content(id, 300, 3); !slices.Equal(got, []string{"2", "3", "4"}) {
		t.Errorf("the queue has %v", got)
	}
}

// TestANewLeaderCatchesUp with what was deleted while nobody led.
func TestANewLeaderCatchesUp(t *testing.T) {
	w := newWorld(t)
	id := w.declare("q")
	w.behind[2].Store(w.editor.Catalog())
	w.hushed = true
	w.must(w.editor.DeleteQueue(context.Background(), "/", "q", 0, nil))
	w.log.lead(2, 0)
	w.isCurrent(2)
	w.catchUp(2)
	deleted := make(chan struct{})
	for gone := false; !gone; {
		w.must(w.groups[2].Ask(func(s *queue.Set) {
			gone = !slices.Contains(s.IDs(), id)
			deleted <- struct{}{}
		}))
		<-deleted
	}
}

// TestAPolicyThatEndsWhileItsQueueIsDeclared: a new leader declares a queue by old metadata, and has the new ones before that is committed.
func TestAPolicyThatEndsWhileItsQueueIsDeclared(t *testing.T) {
	w := newWorld(t)
	w.isCurrent(1)
	w.hushed = true
	w.log.lead(0, 0)
	limited := topology.PolicyWish{Pattern: ".*", Definition: map[string]any{"max-length": json.Number("1")}}
	_, err := w.editor.PutPolicy(context.Background(), "/", "p", false, limited)
	w.must(err)
	id := w.declare("q")
	w.behind[2].Store(w.editor.Catalog())
	_, err = w.editor.DeletePolicy(context.Background(), "/", "p", false)
	w.must(err)
	w.log.hold(true)
	w.log.lead(2, 0)
	w.hasRun(2)
	w.catchUp(2)
	w.hasRun(2)
	w.log.hold(false)
	s := w.session(4, 100)
	s.publish(id, 1, 3)
	s.until("confirms", func() bool { return len(s.confirmed) == 3 })
	if got := w.content(id, 300, 3); !slices.Equal(got, []string{"1", "2", "3"}) {
		t.Errorf("the queue has %v", got)
	}
}
