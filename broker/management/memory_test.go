package management

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
)

// begin posts a body, and gives where the status will be. A length of -1 is that of a body in chunks.
func (w *world) begin(ctx context.Context, path, body string, length int) <-chan int {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/api"+path, strings.NewReader(body))
	r.ContentLength = int64(length)
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth("guest", "guest")
	status := make(chan int, 1)
	go func() {
		out := httptest.NewRecorder()
		w.ServeHTTP(out, r)
		status <- out.Code
	}()
	return status
}

// exhaust takes all of a budget, which has to be unused, and gives what returns it.
func (w *world) exhaust(b *limits.Budget) (giveBack func()) {
	w.t.Helper()
	b.Resize(1)
	if !b.Try(1) {
		w.t.Fatal("memory was not given back")
	}
	return func() { b.Return(1) }
}

// peek gives the first messages of the queue q, and leaves them there.
func (w *world) peek() (list []any) {
	w.t.Helper()
	w.must(json.Unmarshal([]byte(w.do(200, "POST", "/queues/%2F/q/get", `{"count":9,"ackmode":"ack_requeue_true","encoding":"auto"}`).body), &list))
	return list
}

func TestALargeBodyWaitsForMemoryAndASmallOnePasses(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	large, budget := strings.Repeat("a", api.Small), &w.env.Budgets.Requests
	body := publishing("{}", large, "string")
	for _, length := range []int{len(body), -1} {
		giveBack := w.exhaust(budget)
		status := w.begin(t.Context(), publishPath, body, length)
		w.eventually("it waits", budget.Wanted)
		w.do(200, "POST", publishPath, publishing("{}", "small", "string"))
		giveBack()
		if got := <-status; got != 200 || at(w.takeOne(), "payload") != "small" || at(w.takeOne(), "payload") != large {
			t.Errorf("with the length %d: %d, or other messages", length, got)
		}
	}
	w.exhaust(budget)
	if got := <-w.begin(t.Context(), publishPath, body, api.BodyMax+1); got != http.StatusRequestEntityTooLarge {
		t.Errorf("what is too large gets %d", got)
	}
}

func TestMessagesStayIfThereIsNoMemoryForTheAnswer(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	large, budget := strings.Repeat("a", api.Small+1), &w.env.Budgets.Answers
	for _, payload := range []string{"first", "second", large, "last"} {
		w.do(200, "POST", publishPath, publishing("{}", payload, "string"))
	}
	giveBack := w.exhaust(budget)
	if got := at(w.takeOne(), "payload"); got != "first" {
		t.Errorf("a small answer has %v", got)
	}
	const all = `{"count":9,"ackmode":"ack_requeue_false","encoding":"auto"}`
	ctx, giveUp := context.WithCancel(t.Context())
	status := w.begin(ctx, "/queues/%2F/q/get", all, len(all))
	w.eventually("it waits", budget.Wanted)
	if giveUp(); <-status == 200 {
		t.Error("it has an answer")
	}
	giveBack()
	if left := w.peek(); len(left) != 3 || at(left[0], "payload") != "second" || at(left[1], "payload") != large {
		t.Errorf("%d messages are left, or others", len(left))
	}
	w.exhaust(budget)
}

// timed notes until when an answer may be written.
type timed struct {
	*httptest.ResponseRecorder
	until time.Time
}

// SetWriteDeadline is for http.ResponseController.
func (w *timed) SetWriteDeadline(until time.Time) error {
	w.until = until
	return nil
}

// TestAnAnswerWithTheOnlyCopyOfMessagesHasAllItsTime: one that is cut off loses them.
func TestAnAnswerWithTheOnlyCopyOfMessagesHasAllItsTime(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for mode, onlyCopy := range map[string]bool{"ack_requeue_false": true, "reject_requeue_false": true, "ack_requeue_true": false} {
		w.do(200, "POST", publishPath, publishing("{}", strings.Repeat("a", api.Small+1), "string"))
		r := httptest.NewRequest(http.MethodPost, "/api/queues/%2F/q/get", strings.NewReader(`{"count":1,"encoding":"auto","ackmode":"`+mode+`"}`))
		r.SetBasicAuth("guest", "guest")
		out, began := &timed{ResponseRecorder: httptest.NewRecorder()}, time.Now()
		w.ServeHTTP(out, r)
		if has := out.until.Sub(began); out.Code != http.StatusOK || has < api.AnswerTime || has >= api.WriteTime != onlyCopy {
			t.Errorf("%s: %d, within %v", mode, out.Code, has)
		}
	}
}

func TestPublishingDuringAnAlarmIsRefusedWithTheReason(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.env.Alarms.Set(limits.Disk, true)
	if got := w.do(503, "POST", publishPath, publishing("{}", "refused", "string")).body; !strings.Contains(got, "not published: the broker is low on disk") {
		t.Error(got)
	}
	w.env.Alarms.Set(limits.Disk, false)
	w.do(200, "POST", publishPath, publishing("{}", "taken", "string"))
	if left := w.peek(); len(left) != 1 || at(left[0], "payload") != "taken" {
		t.Error(left)
	}
}
