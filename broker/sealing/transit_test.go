package sealing

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// engine is a transit engine as strict as the real one: it wants its token, keys that were made, and the same associated data.
type engine struct {
	*httptest.Server
	t *testing.T

	mu      sync.Mutex
	keys    map[string]int  // versions
	free    map[string]bool // keys that may be deleted
	wrapped map[string]string
	away    bool
}

func newEngine(t *testing.T) *engine {
	e := &engine{t: t, keys: map[string]int{}, free: map[string]bool{}, wrapped: map[string]string{}}
	mux := http.NewServeMux()
	e.handle(mux, "POST /v1/transit/keys/{name}", func(name string, _ map[string]any) (int, any) {
		e.keys[name] = 1
		return http.StatusNoContent, nil
	})
	e.handle(mux, "GET /v1/transit/keys/{name}", func(name string, _ map[string]any) (int, any) {
		if e.keys[name] == 0 {
			return http.StatusNotFound, []string{}
		}
		return e.existing(name, func() any { return map[string]any{"latest_version": e.keys[name], "name": name} })
	})
	e.handle(mux, "POST /v1/transit/keys/{name}/config", func(name string, body map[string]any) (int, any) {
		e.free[name] = body["deletion_allowed"] == true
		return e.existing(name, func() any { return nil })
	})
	e.handle(mux, "DELETE /v1/transit/keys/{name}", func(name string, _ map[string]any) (int, any) {
		if !e.free[name] {
			return http.StatusBadRequest, []string{"deletion is not allowed for this key"}
		}
		delete(e.keys, name)
		return http.StatusNoContent, nil
	})
	e.handle(mux, "POST /v1/transit/encrypt/{name}", func(name string, body map[string]any) (int, any) {
		return e.existing(name, func() any {
			sealed := fmt.Sprintf("vault:v%d:%d", e.keys[name], len(e.wrapped))
			e.wrapped[name+sealed+fmt.Sprint(body["associated_data"])] = fmt.Sprint(body["plaintext"])
			return map[string]any{"ciphertext": sealed}
		})
	})
	e.handle(mux, "POST /v1/transit/decrypt/{name}", func(name string, body map[string]any) (int, any) {
		key, known := e.wrapped[name+fmt.Sprint(body["ciphertext"])+fmt.Sprint(body["associated_data"])]
		if e.keys[name] > 0 && !known {
			return http.StatusBadRequest, []string{"cipher: message authentication failed"}
		}
		return e.existing(name, func() any { return map[string]any{"plaintext": key} })
	})
	e.Server = httptest.NewServer(mux)
	t.Cleanup(e.Close)
	return e
}

func (e *engine) handle(mux *http.ServeMux, pattern string, do func(name string, body map[string]any) (int, any)) {
	mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		e.mu.Lock()
		defer e.mu.Unlock()
		var body map[string]any
		status, said := http.StatusForbidden, any([]string{"permission denied"})
		switch {
		case e.away:
			status, said = http.StatusServiceUnavailable, []string{"Vault is sealed"}
		case r.Header.Get("X-Vault-Token") == "a token":
			if r.Method == http.MethodPost {
				if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
					e.t.Error(err)
				}
			}
			status, said = do(r.PathValue("name"), body)
		}
		w.WriteHeader(status)
		switch said := said.(type) {
		case nil:
		case []string:
			_ = json.NewEncoder(w).Encode(map[string]any{"errors": said})
		default:
			_ = json.NewEncoder(w).Encode(map[string]any{"data": said})
		}
	})
}

func (e *engine) existing(name string, data func() any) (int, any) {
	if e.keys[name] == 0 {
		return http.StatusBadRequest, []string{"encryption key not found"}
	}
	return http.StatusOK, data()
}

func (e *engine) leave(away bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.away = away
}

func (e *engine) service(lasts time.Duration) *Transit {
	return NewTransit(TransitConfig{
		URL: e.URL, Mount: "transit", Prefix: "warren-", Lasts: lasts, Token: func() (string, error) { return "a token", nil },
	})
}

// TestATransitEngineWraps the keys of a vhost with one of its own, which is renewed, and deleted for good.
func TestATransitEngineWraps(t *testing.T) {
	ctx, e := context.Background(), newEngine(t)
	s := e.service(0)
	key := keyOf(t, s, "a/b")
	name, version, _ := strings.Cut(key.By, ":")
	if !strings.HasPrefix(name, "warren-a-b-") || version != "v1" {
		t.Errorf("it is wrapped with %s", key.By)
	}
	again, err := NewKey(ctx, s, "a/b", []topology.VHostKey{key})
	if err != nil || again.By != key.By {
		t.Errorf("the next is wrapped with %s: %v", again.By, err)
	}
	if other := keyOf(t, s, "a/b"); other.By == key.By {
		t.Error("a vhost that was made again has the same master key")
	}
	if renewed, err := Rewrap(ctx, s, "a/b", []topology.VHostKey{key, again}); renewed != nil || err != nil {
		t.Errorf("wrapped anew without need: %v, %v", renewed, err)
	}
	e.mu.Lock()
	e.keys[name] = 2
	e.mu.Unlock()
	renewed, err := Rewrap(ctx, s, "a/b", []topology.VHostKey{key, again})
	if err != nil || len(renewed) != 2 || renewed[0].By != name+":v2" || renewed[1].By != name+":v2" {
		t.Fatalf("wrapped anew: %v, %v", renewed, err)
	}
	old, err := s.Unwrap(ctx, "a/b", key.Wrapped, key.By)
	if err != nil {
		t.Fatal(err)
	}
	if now, err := s.Unwrap(ctx, "a/b", renewed[0].Wrapped, renewed[0].By); err != nil || string(now) != string(old) || len(now) != keySize {
		t.Errorf("unwrapped: %x, %v", now, err)
	}
	if _, err := s.Unwrap(ctx, "other", key.Wrapped, key.By); !errors.Is(err, ErrLost) {
		t.Errorf("another vhost's key: %v", err)
	}
	for range 2 { // twice is fine
		if err := s.Delete(ctx, key.By); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Unwrap(ctx, "a/b", key.Wrapped, key.By); !errors.Is(err, ErrLost) {
		t.Errorf("after its deletion: %v", err)
	}
	if _, err := s.Newest(ctx, key.By); !errors.Is(err, ErrLost) {
		t.Errorf("its version after its deletion: %v", err)
	}
}

// TestOnlyTheEngineSaysThatAKeyIsGone: what a proxy answers in its place is an outage, and no deletion.
func TestOnlyTheEngineSaysThatAKeyIsGone(t *testing.T) {
	for body, status := range map[string]int{
		"404 page not found": http.StatusNotFound, `{"message": "no Route matched"}`: http.StatusNotFound, "": http.StatusNotFound,
		`{"errors": ["no handler for route"]}`: http.StatusNotFound, "Client sent an HTTP request to an HTTPS server.": http.StatusBadRequest,
	} {
		proxy := &engine{Server: httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, body, status) }))}
		defer proxy.Close()
		s := proxy.service(0)
		_, unwrapping := s.Unwrap(t.Context(), "v", "vault:v1:0", "key:v1")
		for _, err := range []error{unwrapping, s.Delete(t.Context(), "key:v1")} {
			if err == nil || errors.Is(err, ErrLost) {
				t.Errorf("%d %q: %v", status, body, err)
			}
		}
	}
}

// TestAnOutageIsBridged for as long as is said: the vhost goes on, is closed then, and opens again with the engine. A wrong token is an outage too.
func TestAnOutageIsBridged(t *testing.T) {
	ctx, e := context.Background(), newEngine(t)
	s := e.service(time.Hour)
	v, keys := opened(t, s, "v")
	later := func(d time.Duration) {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.confirmed, v.asked = v.confirmed.Add(-d), v.asked.Add(-d)
	}
	e.leave(true)
	later(30 * time.Minute)
	if err := v.confirm(ctx, s, keys); err != nil {
		t.Errorf("after half of the time: %v", err)
	}
	later(40 * time.Minute)
	if err := v.confirm(ctx, s, keys); !errors.Is(err, errClosed) || !strings.Contains(err.Error(), "Vault is sealed") {
		t.Errorf("after the time: %v", err)
	}
	later(time.Minute)
	if err := v.open(ctx, s, keys); err == nil {
		t.Error("it opens while the engine is away")
	}
	e.leave(false)
	later(time.Minute)
	if err := v.open(ctx, s, keys); err != nil {
		t.Errorf("the engine is back: %v", err)
	}
	name, _, _ := strings.Cut(keys[0].By, ":")
	e.mu.Lock()
	delete(e.keys, name)
	e.mu.Unlock()
	later(10 * time.Minute)
	if err := v.confirm(ctx, s, keys); !errors.Is(err, ErrLost) {
		t.Errorf("the engine says that there is no such key: %v", err)
	}
	s.Token = func() (string, error) { return "another", nil }
	if _, err := s.Newest(ctx, keys[0].By); err == nil || errors.Is(err, ErrLost) || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("a wrong token: %v", err)
	}
}

// TestATokenIsSentNowhereElse, whatever the engine answers.
func TestATokenIsSentNowhereElse(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("it was sent there") }))
	defer other.Close()
	moved := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer moved.Close()
	s := NewTransit(TransitConfig{URL: moved.URL, Mount: "transit", Token: func() (string, error) { return "a token", nil }})
	if _, _, err := s.Wrap(context.Background(), "v", "k:v1", []byte(base64.StdEncoding.EncodeToString(nil))); err == nil || !strings.Contains(err.Error(), "sends the token elsewhere") {
		t.Error(err)
	}
}
