package page

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// node is the page on one node, before an API that knows ann, whose password is long, and the token of bob.
type node struct {
	now     time.Time
	key     [KeySize]byte
	handler http.Handler
}

var longToken = strings.Repeat("token.", 1500)

func newNode(key byte) *node {
	n := &node{now: time.Unix(1e9, 0), key: [KeySize]byte{key}}
	n.handler = New(Options{
		Key: func() [KeySize]byte { return n.key }, Agree: func(context.Context) {}, Life: time.Hour, Clock: func() time.Time { return n.now },
		Headers: map[string]string{"Strict-Transport-Security": "max-age=9"}, Issuers: []string{"https://idp.example.org"},
	})(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if r.Header.Get("Authorization") != "Bearer "+longToken && (user != "ann" || password != "pass:word") {
			w.Header().Set("Www-Authenticate", "Basic")
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, `{"path":"`+r.URL.Path+`"}`)
	}))
	return n
}

// ask makes a request with cookies; marked: as the page does.
func (n *node) ask(method, path, body string, marked bool, cookies []*http.Cookie) *http.Response {
	r := httptest.NewRequest(method, "http://broker:15672"+path, strings.NewReader(body))
	if marked {
		r.Header.Set(Asked, "1")
	}
	for _, c := range cookies {
		r.AddCookie(c)
	}
	w := httptest.NewRecorder()
	n.handler.ServeHTTP(w, r)
	return w.Result()
}

// readable tells whether a part of a session shows what its user logged in with.
func readable(part string) bool {
	data, err := base64.RawURLEncoding.DecodeString(part)
	return err != nil || bytes.Contains(data, []byte("pass:word")) || bytes.Contains(data, []byte("token.token"))
}

func TestASessionHoldsOnEveryNode(t *testing.T) {
	one, two, other := newNode(1), newNode(1), newNode(2)
	for _, credentials := range []string{`{"user":"ann","password":"pass:word"}`, `{"token":"` + longToken + `"}`} {
		answer := one.ask("POST", "/page/session", credentials, true, nil)
		session := answer.Cookies()
		if answer.StatusCode != http.StatusOK || len(session) == 0 {
			t.Fatalf("logging in: %d, %d cookies", answer.StatusCode, len(session))
		}
		for _, c := range session {
			if !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || !strings.Contains(c.Name, "15672") || c.Secure || c.MaxAge != 3600 || len(c.Name+c.Value) > 4000 || readable(c.Value) {
				t.Errorf("the cookie is %v", c)
			}
		}
		for what, c := range map[string]struct {
			node   *node
			marked bool
			code   int
		}{
			"the node": {one, true, 200}, "another node": {two, true, 200}, "another cluster": {other, true, 401}, "another site": {one, false, 401},
		} {
			got := c.node.ask("DELETE", "/api/queues/%2F/q", "", c.marked, session)
			if got.StatusCode != c.code || c.marked && got.Header.Get("Www-Authenticate") != "" {
				t.Errorf("%s: %d, %v", what, got.StatusCode, got.Header)
			}
		}
		two.now = two.now.Add(time.Hour)
		if got := two.ask("GET", "/api/overview", "", true, session); got.StatusCode != http.StatusUnauthorized {
			t.Errorf("an hour later: %d", got.StatusCode)
		}
		two.now = one.now
		for _, c := range one.ask("DELETE", "/page/session", "", true, session).Cookies() {
			if c.MaxAge >= 0 || c.Value != "" {
				t.Errorf("after logging out there is %v", c)
			}
		}
	}
}

func TestASessionFromTLSIsNotSentWithout(t *testing.T) {
	for origin, forwarded := range map[string]string{"https://broker": "", "http://broker": "https"} {
		r, w := httptest.NewRequest("POST", origin+sessionPath, strings.NewReader(`{"user":"ann","password":"pass:word"}`)), httptest.NewRecorder()
		r.Header.Set(Asked, "1")
		r.Header.Set("X-Forwarded-Proto", forwarded)
		newNode(1).handler.ServeHTTP(w, r)
		if session := w.Result().Cookies(); len(session) != 1 || !session[0].Secure {
			t.Errorf("%s: %v", origin, session)
		}
	}
}

func TestASessionHidesTheLengthOfItsPassword(t *testing.T) {
	p := newNode(1).handler.(*Page)
	if short, long := p.seal(&credentials{Password: "x"}), p.seal(&credentials{Password: strings.Repeat("x", 64)}); len(short) != len(long) {
		t.Errorf("%d and %d bytes", len(short), len(long))
	}
}

func TestASessionDoesNotReplaceARequestsOwnCredentials(t *testing.T) {
	n := newNode(1)
	r, w := httptest.NewRequest("GET", "http://broker:15672/api/overview", http.NoBody), httptest.NewRecorder()
	r.AddCookie(n.ask("POST", sessionPath, `{"user":"ann","password":"pass:word"}`, true, nil).Cookies()[0])
	r.Header.Set(Asked, "1")
	r.SetBasicAuth("bob", "wrong")
	if n.handler.ServeHTTP(w, r); w.Code != http.StatusUnauthorized {
		t.Error(w.Code)
	}
}

func TestWhoIsNotLetIn(t *testing.T) {
	n := newNode(1)
	for body, code := range map[string]int{`{"user":"ann","password":"x"}`: 401, `{}`: 401, `[`: 400, `{"user":"` + strings.Repeat("x", logInMax): 400} {
		if got := n.ask("POST", "/page/session", body, true, nil); got.StatusCode != code || len(got.Cookies()) > 0 {
			t.Errorf("%.40s: %d, %v", body, got.StatusCode, got.Cookies())
		}
	}
	if got := n.ask("POST", "/page/session", `{"user":"ann","password":"pass:word"}`, false, nil); got.StatusCode != http.StatusForbidden || len(got.Cookies()) > 0 {
		t.Errorf("a form of another site: %d", got.StatusCode)
	}
	for _, value := range []string{"", "x", "!", strings.Repeat("A", 200)} {
		if got := n.ask("GET", "/api/overview", "", true, []*http.Cookie{{Name: "warren-15672-0", Value: value}}); got.StatusCode != http.StatusUnauthorized {
			t.Errorf("the session %.20q: %d", value, got.StatusCode)
		}
	}
}

func TestFiles(t *testing.T) {
	n := newNode(1)
	for path, kind := range map[string]string{"/": "text/html", "/index.html": "text/html", "/page/main.js": "text/javascript", "/page/style.css": "text/css", "/page/icon.svg": "image/svg+xml"} {
		got := n.ask("GET", path, "", false, nil)
		h := got.Header
		if got.StatusCode != http.StatusOK || !strings.HasPrefix(h.Get("Content-Type"), kind) || h.Get("Strict-Transport-Security") != "max-age=9" ||
			!strings.HasPrefix(h.Get("Content-Security-Policy"), "default-src 'none'; script-src 'self';") || !strings.Contains(h.Get("Content-Security-Policy"), "https://idp.example.org") {
			t.Errorf("%s: %d, %v", path, got.StatusCode, h)
		}
		r := httptest.NewRequest("GET", path, nil)
		r.Header.Set("If-None-Match", h.Get("ETag"))
		w := httptest.NewRecorder()
		if n.handler.ServeHTTP(w, r); w.Code != http.StatusNotModified || w.Body.Len() > 0 {
			t.Errorf("%s again: %d", path, w.Code)
		}
	}
	index := httptest.NewRecorder()
	n.handler.ServeHTTP(index, httptest.NewRequest("GET", "/", nil))
	_, named, _ := strings.Cut(index.Body.String(), `<script type="module" src="`)
	named, _, _ = strings.Cut(named, `"`)
	for path, kept := range map[string]bool{"/" + named: true, "/page/other/main.js": false, "/page/main.js": false} {
		if got := n.ask("GET", path, "", false, nil); got.StatusCode != http.StatusOK || strings.Contains(got.Header.Get("Cache-Control"), "immutable") != kept {
			t.Errorf("%s: %d, %v", path, got.StatusCode, got.Header)
		}
	}
	for path, code := range map[string]int{"/page/none.js": 404, "/page/tree.js": 404, "/page/": 404, "/page/../page.go": 404, "/api/overview": 401} {
		if got := n.ask("GET", path, "", false, nil); got.StatusCode != code {
			t.Errorf("%s: %d", path, got.StatusCode)
		}
	}
	if got := n.ask("GET", returned+"?code=1&state=2", "", false, nil); got.StatusCode != http.StatusFound || got.Header.Get("Location") != "/?code=1&state=2" {
		t.Errorf("back from the issuer: %d, %v", got.StatusCode, got.Header)
	}
	if got := n.ask("POST", "/", "", false, nil); got.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("POST /: %d", got.StatusCode)
	}
}

// TestThePageIsSmall as it is sent: all of it, that is, for it has no parts that come later.
func TestThePageIsSmall(t *testing.T) {
	total := 0
	for name, f := range files() {
		total += len(f.packed)
		r := httptest.NewRequest("GET", "/page/"+name, nil)
		r.Header.Set("Accept-Encoding", "gzip")
		w := httptest.NewRecorder()
		newNode(1).handler.ServeHTTP(w, r)
		z, err := gzip.NewReader(w.Body)
		if err != nil {
			t.Fatal(name, err)
		}
		if text, err := io.ReadAll(z); err != nil || string(text) != string(f.plain) || f.kind == "" {
			t.Errorf("%s (%s) arrives as %d bytes, %v", name, f.kind, len(text), err)
		}
	}
	if t.Logf("%d bytes", total); total > 200_000 {
		t.Errorf("the page has %d bytes", total)
	}
}

func TestNamesThatAreDotsReachTheAPI(t *testing.T) {
	var reached string
	h := New(Options{})(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { reached = r.URL.EscapedPath() }))
	for _, c := range []struct{ asked, mark, want string }{
		{"/api/queues/%2F/$./contents", "1", "/api/queues/%2F/./contents"},
		{"/api/queues/$../$..", "1", "/api/queues/../.."},
		{"/api/queues/%2F/%24.", "1", "/api/queues/%2F/%24."},
		{"/api/queues/%2F/$.", "", "/api/queues/%2F/$."},
	} {
		r := httptest.NewRequest("DELETE", c.asked, nil)
		r.Header.Set(Asked, c.mark)
		if h.ServeHTTP(httptest.NewRecorder(), r); reached != c.want {
			t.Errorf("%s is %s", c.asked, reached)
		}
	}
}
