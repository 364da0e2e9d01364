package management

import (
	"net/url"
	"testing"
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
