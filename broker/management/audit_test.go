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

func TestNoSpellingOfAPathEscapesTheAuditLog(t *testing.T) {
	w := newWorld(t)
	for _, path := range []string{
		"/api/definitions", "/api/definitions/", "/api/%64efinitions", "/apix/definitions", "/api./definitions", "/api%2F/definitions",
		"/%61pi/definitions", "/api//definitions", "//api/definitions", "/api/./definitions", "/API/definitions",
	} {
		var out strings.Builder
		r, got := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
		r.SetBasicAuth("guest", "guest")
		r.RemoteAddr = "127.0.0.1:1"
		audit.Handler(audit.New(&out), w.Server).ServeHTTP(got, r)
		if exported := strings.Contains(got.Body.String(), "password_hash"); exported && out.Len() == 0 || path == "/api/definitions" && !exported {
			t.Errorf("%s: status %d, recorded %q", path, got.Code, &out)
		}
	}
}
