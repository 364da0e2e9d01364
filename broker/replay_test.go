package broker

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// bodiesIn returns the bodies in the queue q.
func bodiesIn(t *testing.T, ask func(method, path, body string, want int) string) (bodies []string) {
	t.Helper()
	var list []struct{ Payload string }
	said := ask(http.MethodPost, "queues/%2F/q/get", `{"count": 10, "ackmode": "ack_requeue_false", "encoding": "auto"}`, http.StatusOK)
	if err := json.Unmarshal([]byte(said), &list); err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		bodies = append(bodies, m.Payload)
	}
	return bodies
}

// TestAHistoryArrivesOnceThoughTwoLeadersReplayIt: the first has seen the binding, and the second is asked, or sees it late.
func TestAHistoryArrivesOnceThoughTwoLeadersReplayIt(t *testing.T) {
	for name, late := range map[string]bool{"it is asked": false, "it sees the binding late": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, ask := withHistory(t, func(span time.Duration) { time.Sleep(span) })
				elect := func(node uint64) {
					for i := range s.logs {
						s.logs[i].elect(node)
					}
				}
				elect(1)
				time.Sleep(time.Second)
				s.lines[2][0].hold(!late)
				s.watches[1].hold(late)
				time.AfterFunc(100*time.Millisecond, func() { elect(2) })
				time.AfterFunc(200*time.Millisecond, s.heal)
				ask(http.MethodPost, "bindings/%2F/e/x/q/q", `{}`, http.StatusCreated)
				if got := bodiesIn(t, ask); !slices.Equal(got, []string{"kept", "later"}) {
					t.Errorf("the queue has %q", got)
				}
			})
		})
	}
}

// TestTheNextLeaderReplaysWhatADamagedOneCannot to a new binding, also if that one could read a later message.
func TestTheNextLeaderReplaysWhatADamagedOneCannot(t *testing.T) {
	for _, intact := range []string{"", "later"} {
		synctest.Test(t, func(t *testing.T) {
			s, ask := withHistory(t, func(span time.Duration) { time.Sleep(span) })
			for i := range s.logs {
				l := &s.logs[i]
				l.copies[l.leads()-1].intact = intact
				l.copies[l.leads()-1].damaged.Store(true)
				time.AfterFunc(100*time.Millisecond, func() { l.elect(3) })
			}
			ask(http.MethodPost, "bindings/%2F/e/x/q/q", `{}`, http.StatusCreated)
			if got := bodiesIn(t, ask); !slices.Contains(got, "kept") || !slices.Contains(got, "later") {
				t.Errorf("with %q intact the queue has %q", intact, got)
			}
		})
	}
}
