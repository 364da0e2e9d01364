package management

import (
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
