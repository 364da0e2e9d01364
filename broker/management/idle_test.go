package management

import (
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/stats"
)

// TestAnUnusedQueueIsIdleSinceItWasDeclared, and no longer than that: scripts delete queues by this field.
func TestAnUnusedQueueIsIdleSinceItWasDeclared(t *testing.T) {
	w := newWorld(t)
	tick := func() any {
		now := w.now.Add(stats.Interval.Milliseconds())
		w.history.Sample(t.Context())
		return time.UnixMilli(now).UTC().Format("2006-01-02T15:04:05.000+00:00")
	}
	want := func(name string, since any) {
		t.Helper()
		if got := at(w.get("/queues/%2F/"+name), "idle_since"); got != since {
			t.Errorf("%s is idle since %v, want %v", name, got, since)
		}
	}
	w.do(201, "PUT", "/queues/%2F/old", `{"durable":true}`)
	w.do(201, "PUT", "/queues/%2F/quorum", `{"durable":true,"arguments":{"x-queue-type":"quorum"}}`)
	first := tick()
	want("old", nil)
	tick()
	w.do(201, "PUT", "/queues/%2F/new", `{"durable":true}`)
	want("new", nil)
	third := tick()
	tick()
	want("old", first)
	want("new", third)
	want("quorum", nil)

	w.do(204, "DELETE", "/queues/%2F/new", "")
	w.do(201, "PUT", "/queues/%2F/new", `{"durable":true}`)
	want("new", nil)
	w.send(w.client("guest", "/"), "old", 1, nil)
	want("old", nil)
}
