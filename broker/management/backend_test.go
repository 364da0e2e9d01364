package management

import (
	"context"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/auth"
)

// slowBackend allows everything. It calls itself before it answers about a resource.
type slowBackend func()

func (slowBackend) Name() string { return "slow" }

func (b slowBackend) Login(_ context.Context, c *auth.Credentials) (*auth.Account, error) {
	return &auth.Account{Name: c.User, Tags: []string{"management"}, Check: func(_ context.Context, q auth.Question) error {
		if q.Resource != "" {
			b()
		}
		return nil
	}}, nil
}

func TestNoChangeWaitsForTheBackEndOfAnotherUser(t *testing.T) {
	w := newWorld(t)
	for _, r := range []struct{ method, path, body string }{
		{"PUT", "/queues/%2F/q", "{}"},
		{"PUT", "/exchanges/%2F/x", `{"type":"topic"}`},
		{"POST", "/bindings/%2F/e/x/q/q", "{}"},
		{"DELETE", "/bindings/%2F/e/x/q/q/~", ""},
		{"DELETE", "/exchanges/%2F/x", ""},
		{"DELETE", "/queues/%2F/q", ""},
	} {
		w.Authority.Chain = []auth.Step{{Who: auth.Internal}, {Who: slowBackend(func() {
			changed := make(chan reply, 1)
			w.live.Go(func() { changed <- w.as("guest", "PUT", "/vhosts/other", "") })
			select {
			case <-changed:
			case <-time.After(5 * time.Second):
				t.Errorf("%s %s holds up other changes", r.method, r.path)
			}
		})}}
		if got := w.as("outsider", r.method, r.path, r.body); got.status >= 300 {
			t.Errorf("%s %s: %d %s", r.method, r.path, got.status, got.body)
		}
	}
}
