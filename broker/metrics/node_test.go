package metrics

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// TestQueuesAreCountedWhereTheyAreLed: what the nodes of a cluster say adds up to what there is.
func TestQueuesAreCountedWhereTheyAreLed(t *testing.T) {
	ctx := context.Background()
	editor, err := topology.Open(ctx, meta.NewMemory(nil, 0), topology.Options{
		Place: func(_ *topology.Catalog, q *topology.Queue) uint64 { return 1 + q.ID/2%3 },
	})
	if err == nil {
		_, err = editor.PutVHost(ctx, "/", nil)
	}
	const queues = 30
	for i := range queues {
		if err == nil {
			_, err = editor.DeclareQueue(ctx, topology.QueueDeclaration{VHost: "/", Name: fmt.Sprint(i), Durable: true}, topology.Unlimited("anybody"), nil)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	sum := 0
	for _, led := range [][]*group.Group{{{ID: 1}}, {{ID: 2}, {ID: 3}}, nil} {
		s := New(Options{Groups: func() []*group.Group { return led }})
		n := s.queueCount(editor.Catalog())
		if (n > 0) != (len(led) > 0) {
			t.Errorf("a node that leads %d groups counts %d queues", len(led), n)
		}
		sum += n
	}
	if sum != queues {
		t.Errorf("%d queues count as %d", queues, sum)
	}
}

// TestAScrapeWaitsForTheThaw: before it, the node would report the old lengths of queues that others lead by now.
func TestAScrapeWaitsForTheThaw(t *testing.T) {
	thawed, readAfter := false, false
	s := New(Options{
		Catalog: topology.NewCatalog, Registry: session.NewRegistry(1), AwaitThaw: func(context.Context) { thawed = true },
		Groups: func() []*group.Group { readAfter = thawed; return nil },
	})
	s.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics/detailed?family=queue_coarse_metrics", nil))
	if !readAfter {
		t.Error("the queues were not read after the thaw")
	}
}
