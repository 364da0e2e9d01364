// Package page owns the web page at the address of the HTTP API: its files, and the sessions of its users. It knows nothing of the broker:
// the page calls the API, as any program could.
//
//  1. New wraps the handler of the API in one that serves browsers as well.
//  2. The page's files are served from the binary (files).
//  3. The API checks each login (Page.logIn). The credentials go into a cookie, sealed with a key that the cluster shares.
//  4. The page's requests to the API get their credentials from the cookie (Page.addCredentials), and are then like any other.
package page

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
)

// Options are what the page needs.
type Options struct {
	// Key returns the key that sessions are sealed with.
	Key func() [KeySize]byte
	// Agree has the nodes of a cluster agree on the key, if they can, before a session is created.
	Agree func(context.Context)
	// Life is how long a user stays logged in.
	Life time.Duration
	// Headers are set in the responses with the page's files, and override the page's own.
	Headers map[string]string
	// Issuers are the origins from which the page gets tokens, such as https://idp.example.org
	Issuers []string
	// Prefix precedes all paths, as the browser sees them.
	Prefix string
	// Clock returns the time. Nil: the machine's.
	Clock func() time.Time
}

// KeySize is the length of the session key.
const KeySize = 32

// Page serves browsers.
type Page struct {
	Options
	api    http.Handler
	policy string
}

// The page's own paths. All others are the API's.
const (
	below       = "/page/"
	sessionPath = below + "session"
	returned    = "/js/oidc-oauth/login-callback.html" // the redirect URI that is registered with issuers for RabbitMQ's page
)

// Asked is the header with which the page marks its requests. A browser lets no other site send it.
const Asked = "X-Warren-Page"

// New returns a middleware that adds the page to the handler of the API.
func New(o Options) func(next http.Handler) http.Handler {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	policy := "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src " +
		strings.Join(append([]string{"'self'"}, o.Issuers...), " ") +
		"; form-action 'self'; base-uri 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
	return func(next http.Handler) http.Handler { return &Page{Options: o, api: next, policy: policy} }
}

// ServeHTTP implements http.Handler.
func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.Path; {
	case path == "": // relative addresses need the slash
		http.Redirect(w, r, p.Prefix+"/", http.StatusMovedPermanently)
	case path == returned:
		http.Redirect(w, r, p.Prefix+"/?"+r.URL.RawQuery, http.StatusFound) //nolint:gosec // the path is the page's own
	case path == sessionPath:
		p.session(w, r)
	case path == "/" || path == "/index.html":
		p.file(w, r, "index.html")
	case strings.HasPrefix(path, below):
		p.file(w, r, strings.TrimPrefix(path, below))
	default:
		if r.Header.Get(Asked) != "" {
			p.addCredentials(r)
			unmark(r.URL)
			w = noChallenge{w}
		}
		p.api.ServeHTTP(w, r)
	}
}

// unmark restores the names . and .. in a path. A browser treats them as dot segments, however they are encoded, so the page writes $. and
// $.. instead. It encodes a dollar sign that belongs to a name.
func unmark(u *url.URL) {
	parts := strings.Split(u.EscapedPath(), "/")
	for i, part := range parts {
		if part == "$." || part == "$.." {
			parts[i] = part[1:]
		}
	}
	u.RawPath = strings.Join(parts, "/")
	u.Path, _ = url.PathUnescape(u.RawPath) // it was escaped properly
}

// file serves a file of the page.
func (p *Page) file(w http.ResponseWriter, r *http.Request, name string) {
	all := files()
	from, rest, versioned := strings.Cut(name, "/")
	if versioned { // any version is accepted: an open page may be from another version or node
		name = rest
	}
	f, known := all[name]
	switch {
	case !known:
		http.NotFound(w, r)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	h := w.Header()
	h.Set("Content-Security-Policy", p.policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	if overTLS(r) { // browsers warn about it without TLS
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
	}
	for name, value := range p.Headers {
		h.Set(name, value)
	}
	f.answer(w, r, versioned && from == version)
}

// session handles logging in and out.
func (p *Page) session(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	switch {
	case r.Header.Get(Asked) == "":
		refuse(w, http.StatusForbidden, "forbidden", "only the page itself may ask for a session")
	case r.Method == http.MethodPost:
		p.logIn(w, r)
	case r.Method == http.MethodDelete:
		p.keep(w, r, "")
		w.WriteHeader(http.StatusNoContent)
	default:
		w.Header().Set("Allow", "POST, DELETE")
		w.WriteHeader(http.StatusMethodNotAllowed)
	}
}

// logInMax is how many bytes a request to log in has at most: tokens are long.
const logInMax = 32 << 10

// logIn has the API check credentials, and starts a session with them. The response is the API's: the user, or the reason for the refusal.
func (p *Page) logIn(w http.ResponseWriter, r *http.Request) {
	var c credentials
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, logInMax)).Decode(&c); err != nil {
		refuse(w, http.StatusBadRequest, "bad_request", "a session wants {\"user\": ..., \"password\": ...} or {\"token\": ...}")
		return
	}
	ask := r.Clone(r.Context())
	ask.Method, ask.Body, ask.ContentLength, ask.Header = http.MethodGet, http.NoBody, 0, http.Header{}
	ask.URL.Path, ask.URL.RawPath, ask.URL.RawQuery = "/api/whoami", "", ""
	c.setOn(ask)
	var said api.Recorder
	p.api.ServeHTTP(&said, ask)
	if said.Status == http.StatusOK {
		p.Agree(r.Context())
		c.Until = p.Clock().Add(p.Life).Unix()
		p.keep(w, r, p.seal(&c))
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(said.Status)
	_, _ = w.Write(said.Body.Bytes()) // the client may be gone
}

// refuse responds with an error in the API's format.
func refuse(w http.ResponseWriter, status int, kind, reason string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": kind, "reason": reason}) // the client may be gone
}

func bug(format string, values ...any) { panic("page: " + fmt.Sprintf(format, values...)) }

// noChallenge removes the WWW-Authenticate header, for which the browser would show its password dialogue over the page.
type noChallenge struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (q noChallenge) WriteHeader(status int) {
	q.Header().Del("Www-Authenticate")
	q.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (q noChallenge) Unwrap() http.ResponseWriter { return q.ResponseWriter }
