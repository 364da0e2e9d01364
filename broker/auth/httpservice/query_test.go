package httpservice

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/warrenmq/warren/broker/auth"
)

func TestAPathMayHaveAQuery(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("key") == "1" && r.FormValue("username") == "u" && r.FormValue("password") == "p" {
			_, _ = io.WriteString(w, "allow")
		}
	}))
	defer service.Close()
	for _, post := range []bool{false, true} {
		s := New(Config{User: service.URL + "/user?key=1", Post: post})
		if _, err := s.Login(t.Context(), &auth.Credentials{User: "u", Password: "p"}); err != nil {
			t.Errorf("POST %t: %v", post, err)
		}
	}
}
