package management

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/store/oplog"
)

func TestAJobThatMayStillStartIsNotCalledRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.do(201, "PUT", "/queues/%2F/q", "")
		synctest.Wait()
		w.disk.stalled = make(chan oplog.Batch, 1)
		if got := w.do(503, "POST", "/queues/%2F/q/moves", `{"to":"nowhere"}`); !strings.Contains(got.body, "may still start") {
			t.Error(got.body)
		}
		late := <-w.disk.stalled
		w.disk.stalled = nil
		w.must(w.disk.Propose(late))
		synctest.Wait()
		if jobs := w.get("/jobs").([]any); len(jobs) != 1 {
			t.Errorf("the jobs are %v", jobs)
		}
	})
}

func TestOneJobTooManyIsRefusedAtOnce(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for range 64 {
		w.do(201, "POST", "/queues/%2F/q/moves", `{"to":"nowhere"}`)
	}
	if got := w.do(400, "POST", "/queues/%2F/q/moves", `{"to":"nowhere"}`); !strings.Contains(got.body, "too many jobs") {
		t.Error(got.body)
	}
}

func TestACancellationThatWasNotAppliedIsNoSuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.do(201, "PUT", "/queues/%2F/q", "")
		w.do(201, "POST", "/queues/%2F/q/moves", `{"to":"nowhere"}`)
		job := "/jobs/" + at(w.get("/jobs").([]any)[0], "id").(string)
		synctest.Wait()
		w.disk.stalled = make(chan oplog.Batch, 1)
		w.do(503, "DELETE", job, "")
		w.disk.stalled = nil
		w.do(200, "DELETE", job, "")
	})
}

// TestNoPartOfAMoveIsIgnored: the job would take other messages than were meant, or send them elsewhere.
func TestNoPartOfAMoveIsIgnored(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.do(201, "PUT", "/queues/%2F/r", "")
	for body, says := range map[string]string{
		`{"to":"nowhere"},"match":"size > 1"}`:                 "more than one value",
		`{"to":"nowhere","match":"body != ` + "\xfc" + `"}`:    "not UTF-8",
		`{"to":"nowhere","filter":"size > 1"}`:                 "filter",
		`{"to":{"queue":"r","match":"size > 1"}}`:              "match",
		`{"to":{"queue":"r","virtual_host":"other"}}`:          "virtual_host",
		`{"to":{"exchange":"amq.direct","routing-key":"new"}}`: "routing-key",
	} {
		if r := w.as("guest", "POST", "/queues/%2F/q/moves", body); r.status != 400 || !strings.Contains(r.body, says) {
			t.Errorf("%q: %d %s", body, r.status, r.body)
		}
	}
}

// TestASelectionThatWouldBeIgnoredDeletesNothing: searches have their conditions in the query, so people put them there.
func TestASelectionThatWouldBeIgnoredDeletesNothing(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.send(w.client("guest", "/"), "q", 2, nil)
	for _, query := range []string{"?match=body%3D1", "?messages=1-1", "?count=1", "?offset=1", "?since=1"} {
		w.do(400, "POST", "/queues/%2F/q/moves"+query, `{"to":"nowhere"}`)
		w.do(400, "DELETE", "/queues/%2F/q/contents"+query, "")
	}
	if left := bodies(w.get("/queues/%2F/q/messages")); len(left) != 2 {
		t.Errorf("%q are left", left)
	}
}
