package management

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/management/queues"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// TestAnOrderOfManyQueues: where there are many queues, an order by a counter is that of the sampler's last round, as long as
// somebody asks for it; where there are few it is that of now.
func TestAnOrderOfManyQueues(t *testing.T) {
	w := newWorld(t)
	c := w.client("guest", "/")
	for i := range queues.CountAnew + 1 {
		_, err := c.Call(1, &protocol.QueueDeclare{Queue: fmt.Sprintf("q%04d", i)})
		w.must(err)
	}
	fill := func(queue string, messages int) {
		t.Helper()
		for range messages {
			if routed, err := c.Publish("", queue, protocol.Properties{0, 0}, []byte("x")); err != nil || !routed {
				t.Fatal(routed, err)
			}
		}
	}
	first := func(want string) {
		t.Helper()
		page := w.get("/queues?page=1&page_size=1&sort=messages&sort_reverse=true")
		if got := at(page, "items", 0, "name"); got != want {
			t.Errorf("the first is %v, want %v", got, want)
		}
	}
	ctx := context.Background()
	fill("q0500", 1)
	first("q0500")
	fill("q0007", 2)
	first("q0500")
	w.history.Sample(ctx)
	first("q0007")
	list := w.AllQueues()
	for range 2 {
		w.history.Sample(ctx)
	}
	if &w.AllQueues()[0] != &list[0] {
		t.Error("the list of queues is not kept")
	}
	fill("q0300", 3)
	first("q0300")
	w.do(204, "DELETE", "/queues/%2F/q0000", "")
	fill("q0001", 4)
	first("q0001")
}

func TestABusyGroupDoesNotEmptyTheOverview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.do(201, "PUT", "/queues/%2F/q", "")
		w.send(w.client("guest", "/"), "q", 3, nil)
		w.history.Sample(t.Context())
		busy := make(chan struct{})
		w.must(w.groups.one.Do(func(*queue.Set) { <-busy }))
		w.now.Add(5000)
		w.history.Sample(t.Context())
		close(busy)
		if got := at(w.get("/overview"), "queue_totals", "messages"); got != 3.0 {
			t.Errorf("%v messages", got)
		}
	})
}
