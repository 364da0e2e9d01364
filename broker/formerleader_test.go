package broker

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// heldChanges keeps a node's changes of the metadata in flight until it is closed.
type heldChanges chan struct{}

// Newest implements topology.Others.
func (h heldChanges) Newest(ctx context.Context) error {
	select {
	case <-h:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Spread implements topology.Others.
func (heldChanges) Spread(context.Context, int64, bool) error { return nil }

// TestAFormerLeaderRemovesNoQueueThatWasDeclaredAgain, though it was trying to when the leader changed.
func TestAFormerLeaderRemovesNoQueueThatWasDeclaredAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ask := withHistory(t, func(span time.Duration) { time.Sleep(span) })
		const expiring = `{"durable": true, "arguments": {"x-expires": 60000}}`
		publish := func(body string) {
			ask(http.MethodPost, "exchanges/%2F/amq.default/publish", `{"routing_key": "e", "properties": {}, "payload": "`+body+`", "payload_encoding": "string"}`, http.StatusOK)
		}
		held := make(heldChanges)
		s.brokers[0].editor.Others, s.brokers[1].editor.Others = held, held
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusCreated)
		time.Sleep(71 * time.Second)
		if !s.brokers[0].RemovesLate() && !s.brokers[1].RemovesLate() {
			t.Fatal("no removal is pending")
		}
		publish("revives")
		for i := range s.logs {
			s.logs[i].elect(3)
		}
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusNoContent)
		publish("confirmed")
		close(held)
		time.Sleep(10 * time.Second)
		if said := ask(http.MethodGet, "queues/%2F/e/messages", "", http.StatusOK); !strings.Contains(said, `"confirmed"`) {
			t.Error(said)
		}
	})
}

// TestAConsumerDoesNotStandInForTheFence: the removal of its queue is given up, but the store may still have an attempt.
func TestAConsumerDoesNotStandInForTheFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ask := withHistory(t, func(span time.Duration) { time.Sleep(span) })
		const expiring = `{"durable": true, "arguments": {"x-expires": 60000}}`
		held := make(heldChanges)
		s.brokers[0].editor.Others, s.brokers[1].editor.Others = held, held
		s.fences.hold(true)
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusCreated)
		time.Sleep(71 * time.Second)
		s.attachTo(s.brokers[2].editor.Catalog().VHost("/").Queue("e"))
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusServiceUnavailable)
		s.fences.hold(false)
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusNoContent)
	})
}

// TestAQueueThatMayHaveEndedIsNotDeclaredWithoutALeader: the next leader would remove it. Other queues are declared.
func TestAQueueThatMayHaveEndedIsNotDeclaredWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ask := withHistory(t, func(span time.Duration) { time.Sleep(span) })
		const expiring = `{"durable": true, "arguments": {"x-expires": 60000}}`
		held := make(heldChanges)
		s.brokers[0].editor.Others, s.brokers[1].editor.Others = held, held
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusCreated)
		time.Sleep(71 * time.Second)
		for i := range s.logs {
			s.logs[i].elect(0)
		}
		time.Sleep(time.Minute)
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusServiceUnavailable)
		ask(http.MethodPut, "queues/%2F/q", `{"durable": true}`, http.StatusNoContent)
		for i := range s.logs {
			s.logs[i].elect(3)
		}
		time.Sleep(10 * time.Second)
		ask(http.MethodPut, "queues/%2F/e", expiring, http.StatusCreated)
	})
}
