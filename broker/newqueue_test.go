package broker

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestANewQueueOfAClusterHasALength before its group has committed the declaration.
func TestANewQueueOfAClusterHasALength(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t, 3, func(span time.Duration) { time.Sleep(span) })
		s.logs[1].elect(1)
		s.heal()
		for i := range s.logs {
			s.logs[i].proposed.hold(true)
		}
		if status, said, err := s.brokers[0].CallAPI(t.Context(), http.MethodPut, "/api/queues/%2F/q", []byte(`{"durable": true}`)); status != http.StatusCreated {
			t.Fatal(status, said, err)
		}
		if _, said, err := s.brokers[0].CallAPI(t.Context(), http.MethodGet, "/api/queues/%2F/q", nil); !strings.Contains(said, `"messages":0`) {
			t.Error(said, err)
		}
	})
}
