package metrics

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/meta"
)

// tagging admits every user, with the user's name for a tag.
type tagging struct{}

func (tagging) Name() string { return "test" }

func (tagging) Login(_ context.Context, c *auth.Credentials) (*auth.Account, error) {
	return &auth.Account{Name: c.User, Tags: []string{c.User}}, nil
}

// TestOnlyWhoMonitorsMayLook: the pages show all vhosts.
func TestOnlyWhoMonitorsMayLook(t *testing.T) {
	editor, err := topology.Open(t.Context(), meta.NewMemory(nil, 0), topology.Options{Node: 1})
	if err != nil {
		t.Fatal(err)
	}
	s := New(Options{Catalog: editor.Catalog, Authority: &auth.Authority{Catalog: editor.Catalog, Chain: []auth.Step{{Who: tagging{}}}}})
	for tag, may := range map[string]bool{"administrator": true, "monitoring": true, "policymaker": false, "management": false} {
		r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
		if r.SetBasicAuth(tag, "p"); s.mayLook(r) != may {
			t.Errorf("%s: want %t", tag, may)
		}
	}
}
