package broker

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// withHistory returns a cluster with a queue q and a recent-history exchange x that has the messages "kept" and "later". ask calls the API of node 3.
func withHistory(t *testing.T, advance func(time.Duration)) (s *stage, ask func(method, path, body string, want int) string) {
	s = newStage(t, 3, advance)
	ask = func(method, path, body string, want int) string {
		t.Helper()
		status, said, err := s.brokers[2].CallAPI(t.Context(), method, "/api/"+path, []byte(body))
		if advance(time.Second); status != want {
			t.Fatal(path, status, said, err)
		}
		return said
	}
	ask(http.MethodPut, "queues/%2F/q", `{"durable": true}`, http.StatusCreated)
	ask(http.MethodPut, "exchanges/%2F/x", `{"durable": true, "type": "x-recent-history"}`, http.StatusCreated)
	for _, body := range []string{"kept", "later"} {
		ask(http.MethodPost, "exchanges/%2F/x/publish", `{"routing_key": "", "properties": {}, "payload": "`+body+`", "payload_encoding": "string"}`, http.StatusOK)
	}
	return s, ask
}

// TestADamagedLeaderShowsNoQueueWithGaps: its refusal makes a browser ask the next leader.
func TestADamagedLeaderShowsNoQueueWithGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ask := withHistory(t, func(span time.Duration) { time.Sleep(span) })
		ask(http.MethodPost, "bindings/%2F/e/x/q/q", `{}`, http.StatusCreated)
		for i := range s.logs {
			s.logs[i].elect(3)
		}
		ask(http.MethodGet, "queues/%2F/q/messages", "", http.StatusOK)
		for i := range s.logs {
			s.logs[i].copies[2].damaged.Store(true)
		}
		ask(http.MethodGet, "queues/%2F/q/messages", "", http.StatusServiceUnavailable)
	})
}
