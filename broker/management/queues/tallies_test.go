package queues

import (
	"context"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/management/clients"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/management/history"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/store/meta"
	"github.com/warrenmq/warren/store/oplog"
)

// oneQueue is the routes over a group that has one queue.
func oneQueue(t *testing.T) (*API, *group.Group) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{
		Node: 1, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 }, Forbidden: check.Forbidden(nil),
	})
	must(err)
	clock := func() int64 { return 1_700_000_000_000 }
	g, err := group.Open(1, oplog.DirectHost{Clock: clock}, []uint64{1}, group.NewInboxes(1), group.Hooks{
		Catalog: editor.Catalog, FirstSession: 1, Fatal: func(err error) { panic(err) },
		QueueGone: func(queue.ID, func()) {}, DeadLetters: func(*group.Group, queue.ID) {},
	}, zerolog.Nop())
	must(err)
	t.Cleanup(func() { must(g.Close()) })
	editor.Listen(func(c topology.Change) { g.Follow(c.Queues) })
	_, err = editor.PutVHost(t.Context(), "/", nil)
	must(err)
	_, err = editor.DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, auth.System, nil)
	must(err)
	self := cluster.NewSelf(cluster.Broker{Editor: editor, Groups: func() []*group.Group { return []*group.Group{g} }, Clock: clock, Logger: zerolog.Nop()})
	h := history.New(self, func(context.Context) {})
	return New(self, h, clients.New(self, h)), g
}

// TestACountThatEndsEarlyIsNotKept: who asks next asks the groups.
func TestACountThatEndsEarlyIsNotKept(t *testing.T) {
	s, g := oneQueue(t)
	release := make(chan struct{})
	if err := g.Do(func(*queue.Set) { <-release }); err != nil { // the group has something else to do
		t.Fatal(err)
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	s.countOnce(gone, "messages", allMessages)
	if len(s.tallies.kept) != 0 {
		t.Error("what is not whole is kept")
	}
	close(release)
	if numbers := s.countOnce(t.Context(), "messages", allMessages); numbers == nil || len(s.tallies.kept) != 1 {
		t.Errorf("%v, kept %v", numbers, s.tallies.kept)
	}
}

// TestACountIsKeptAsLongAsSomebodyAsksForIt, from one round of the sampler to the next.
func TestACountIsKeptAsLongAsSomebodyAsksForIt(t *testing.T) {
	s, _ := oneQueue(t)
	s.countOnce(t.Context(), "messages", allMessages)
	for _, kept := range []int{1, 0} {
		s.Recount(t.Context())
		if len(s.tallies.kept) != kept {
			t.Errorf("kept: %v, want %d", s.tallies.kept, kept)
		}
	}
}
