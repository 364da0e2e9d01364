package httpservice

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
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

// TestAKeptAliveConnectionThatCloses fails no request, as a server may close it just when one arrives. Tags are read in lower case.
func TestAKeptAliveConnectionThatCloses(t *testing.T) {
	var used sync.Map
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, again := used.LoadOrStore(r.RemoteAddr, true); !again && r.FormValue("username") == "u" {
			_, _ = io.WriteString(w, "Allow Administrator")
		} else if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			used.Delete(r.RemoteAddr)
			_ = conn.Close()
		}
	}))
	defer service.Close()
	for _, post := range []bool{false, true} {
		s := New(Config{User: service.URL, Post: post, Transport: service.Client().Transport})
		for range 3 {
			account, err := s.Login(t.Context(), &auth.Credentials{User: "u", Password: "p"})
			if err != nil || !slices.Equal(account.Tags, []string{"administrator"}) {
				t.Fatalf("POST %t: %+v, %v", post, account, err)
			}
		}
	}
}

// TestStatus403IsARefusal, which takes permissions from connected clients. Other statuses are failures, which do not.
func TestStatus403IsARefusal(t *testing.T) {
	for status, refused := range map[int]bool{http.StatusForbidden: true, http.StatusServiceUnavailable: false} {
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		_, err := New(Config{User: service.URL}).Login(t.Context(), &auth.Credentials{User: "u", Password: "p"})
		if service.Close(); err == nil || errors.Is(err, auth.ErrRefused) != refused {
			t.Errorf("%d: %v", status, err)
		}
	}
}

// TestAnAnswerThatQuotesTheRequestIsNotShown: it has the password.
func TestAnAnswerThatQuotesTheRequestIsNotShown(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) }))
	defer service.Close()
	_, err := New(Config{User: service.URL, Post: true}).Login(t.Context(), &auth.Credentials{User: "u", Password: "canary"})
	if err == nil || strings.Contains(err.Error(), "canary") {
		t.Error(err)
	}
}

// TestWhoIsNotToldOrAsked: another host gets no password, the service no empty one, and the client a reason only if that is wanted.
func TestWhoIsNotToldOrAsked(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another host is asked") }))
	defer other.Close()
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("username") == "moved" {
			http.Redirect(w, r, other.URL, http.StatusTemporaryRedirect)
		}
		_, _ = io.WriteString(w, map[string]string{"ann": "allow", "bob": "deny unpaid"}[r.FormValue("username")])
	}))
	defer service.Close()
	for _, disclose := range []bool{false, true} {
		s := New(Config{User: service.URL, Post: true, Disclose: disclose})
		for user, password := range map[string]auth.Secret{"moved": "p", "ann": "", "bob": "p"} {
			_, err := s.Login(t.Context(), &auth.Credentials{User: user, Password: password})
			if _, told := errors.AsType[*auth.Denied](err); err == nil || told != (disclose && user == "bob") {
				t.Errorf("%s, with Disclose %t: %v", user, disclose, err)
			}
		}
	}
}
