package management

import (
	"strings"
	"testing"
)

// TestNoParameterOfAMoveImportOrExportIsIgnored: it would take other messages than were meant, or put them elsewhere.
func TestNoParameterOfAMoveImportOrExportIsIgnored(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	for _, c := range []struct{ method, path, body, says string }{
		{"POST", "/queues/%2F/q/moves?filter=size%3D1", `{"to":"nowhere"}`, "filter"},
		{"POST", "/queues/%2F/q/moves?dry_run=true", `{"to":"nowhere"}`, "dry_run"},
		{"POST", "/queues/%2F/q/moves", `{"to":"nowhere","match":"age > 1d","match":"size > 1"}`, "twice"},
		{"POST", "/messages/import?home=true", line("/", "q"), "home"},
		{"POST", "/messages/import?queue=other", line("/", "q"), "queue"},
		{"POST", "/queues/%2F/q/messages/import?match=size%3D1", line("/", "q"), "match"},
		{"GET", "/queues/%2F/q/messages/export?count=1", "", "count"},
		{"GET", "/queues/%2F/q/messages/export?mach=size%3D1", "", "mach"},
		{"GET", "/queues/%2F/q/messages/export?match=size%3D1&match=age%3E1d", "", "twice"},
	} {
		if r := w.as("guest", c.method, c.path, c.body); r.status != 400 || !strings.Contains(r.body, c.says) {
			t.Errorf("%s %s %s: %d %s", c.method, c.path, c.body, r.status, r.body)
		}
	}
}

// TestEmptyLimitsAreAParameter until it is deleted.
func TestEmptyLimitsAreAParameter(t *testing.T) {
	w := newWorld(t)
	const path = "/parameters/vhost-limits/%2F/limits"
	w.do(201, "PUT", path, `{"value":{"max-queues":1}}`)
	w.do(204, "PUT", path, `{"value":{}}`)
	w.do(200, "GET", path, "")
	w.do(204, "DELETE", path, "")
	w.do(404, "DELETE", path, "")
}
