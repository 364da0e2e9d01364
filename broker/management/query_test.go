package management

import (
	"net/url"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// TestAVHostThatIsGoneHasNoBindings: tools that look for a binding before they delete it take a 404 for a failure.
func TestAVHostThatIsGoneHasNoBindings(t *testing.T) {
	w := crowd(t)
	for _, path := range []string{
		"/bindings/gone/e/x/q/q", "/bindings/gone/e/x/e/y", "/queues/gone/q/bindings", "/exchanges/gone/x/bindings/source", "/exchanges/gone/x/bindings/destination",
	} {
		for _, user := range []string{"guest", "management"} {
			if r := w.as(user, "GET", path, ""); r.status != 200 || r.body != "[]" {
				t.Errorf("%s as %s: %d %s", path, user, r.status, r.body)
			}
		}
	}
	w.do(404, "GET", "/bindings/gone", "")
	w.do(404, "GET", "/bindings/gone/e/x/q/q/~", "")
}

// TestAFilterThatIsNotEscapedStillFilters: whoever deletes what the list shows must not be shown all queues.
func TestAFilterThatIsNotEscapedStillFilters(t *testing.T) {
	w := newWorld(t)
	for _, name := range []string{"a;b c", "100%", "other"} {
		w.do(201, "PUT", "/queues/%2F/"+url.PathEscape(name), "")
	}
	for filter, want := range map[string]string{"a;b%20c": "a;b c", "100%": "100%", "100%25": "100%"} {
		if page := w.get("/queues?page=1&columns=name&name=" + filter); at(page, "filtered_count") != 1.0 || at(page, "items", 0, "name") != want {
			t.Errorf("%s: %v", filter, page)
		}
	}
}

// TestColumnsLeaveTablesWhole: a column that one of them lacks does not turn it into an empty list, in which no script can look up a name.
func TestColumnsLeaveTablesWhole(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/q", "")
	w.do(201, "PUT", "/exchanges/%2F/x", `{"arguments":{"a":1,"b":2}}`)
	for path, want := range map[string]string{
		"/queues?columns=arguments.x-max-length": `[{"arguments":{"x-queue-type":"classic"}}]`,
		"/exchanges/%2F/x?columns=arguments.a":   `{"arguments":{"a":1,"b":2}}`,
		"/vhosts/%2F?columns=metadata.tags":      `{"metadata":{"default_queue_type":"classic","description":"","tags":[]}}`,
	} {
		if got := w.do(200, "GET", path, "").body; got != want {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
}

func TestTheFirstLimitsOfAVHostAreCreated(t *testing.T) {
	w := newWorld(t)
	for _, status := range []int{201, 204} {
		w.do(status, "PUT", "/parameters/vhost-limits/%2F/limits", `{"value":{"max-queues":5}}`)
	}
}

// TestAQueueIsEmptyBeforeItsGroupHasIt: scripts read its length right after they have declared it.
func TestAQueueIsEmptyBeforeItsGroupHasIt(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/queues/%2F/first", "")
	w.get("/queues") // the group has begun to lead
	w.disk.stalled = make(chan oplog.Batch, 100)
	for _, kind := range []string{"classic", "quorum", "stream"} {
		w.do(201, "PUT", "/queues/%2F/"+kind, `{"durable":true,"arguments":{"x-queue-type":"`+kind+`"}}`)
		if one, list := at(w.get("/queues/%2F/"+kind), "messages"), at(w.get("/queues?page=1&name="+kind), "items", 0, "messages"); one != 0.0 || list != 0.0 {
			t.Errorf("%s: %v messages, and %v in the list", kind, one, list)
		}
	}
}
