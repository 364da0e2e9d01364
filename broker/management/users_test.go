package management

import (
	"net/http/httptest"
	"testing"
)

func TestOnlyTheOperatorChangesAProtectedUser(t *testing.T) {
	w := newWorld(t)
	w.do(201, "PUT", "/users/kept", `{"password":"kept","tags":"monitoring,protected"}`)
	w.user("other")
	w.do(400, "PUT", "/users/kept", `{"password":"new","tags":""}`)
	w.do(400, "DELETE", "/users/kept", "")
	w.do(400, "POST", "/users/bulk-delete", `{"users":["other","kept"]}`)
	w.do(200, "GET", "/users/other", "")
	w.do(204, "POST", "/definitions", `{"users":[{"name":"kept","password":"new","tags":""},{"name":"next","tags":""}]}`)
	w.do(200, "GET", "/users/next", "")
	if got := w.as("kept", "GET", "/whoami", ""); got.status != 200 {
		t.Errorf("the user is changed: %d %s", got.status, got.body)
	}
	r, out := httptest.NewRequest("DELETE", "/api/users/kept", nil), httptest.NewRecorder()
	r.SetBasicAuth(w.Authority.Operator())
	if w.ServeHTTP(out, r); out.Code != 204 {
		t.Errorf("the operator: %d %s", out.Code, out.Body)
	}
}
