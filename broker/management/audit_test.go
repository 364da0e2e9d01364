package management

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/audit"
)

func TestTheAuditLogNamesWhoWasLetIn(t *testing.T) {
	w, _ := withTenants(t)
	for how, show := range map[string]func(*http.Request){
		"a token":                    func(r *http.Request) { r.Header.Set("Authorization", "Bearer tenant") },
		"a token under another name": func(r *http.Request) { r.SetBasicAuth("guest", "tenant") },
	} {
		var out strings.Builder
		r := httptest.NewRequest("PUT", "/api/queues/mine/q", strings.NewReader(`{"durable":true}`))
		show(r)
		audit.Handler(audit.New(&out), w.Server).ServeHTTP(httptest.NewRecorder(), r)
		if !strings.Contains(out.String(), `"ok":true,"user":"tenant"`) {
			t.Errorf("with %s: %s", how, &out)
		}
	}
}
