package httpservice

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/auth"
)

// TestErrorsHaveNoPasswords, neither the user's nor the one in the service's URL.
func TestErrorsHaveNoPasswords(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/down":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/elsewhere":
			http.Redirect(w, r, r.URL.Path, http.StatusFound)
		}
	}))
	defer service.Close()
	for path, want := range map[string]string{
		"/down": "/down answers 503", "/elsewhere": "/elsewhere gives no answer", "/mute": "/mute answers neither", "/%": "is no URL",
	} {
		s := New(Config{User: strings.Replace(service.URL, "://", "://canary:canary@", 1) + path})
		_, err := s.Login(t.Context(), &auth.Credentials{User: "u", Password: "canary"})
		if err == nil || strings.Contains(err.Error(), "canary") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
