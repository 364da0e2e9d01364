// Package page owns the web page at the address of the HTTP API: its files, and the sessions of those who have logged in on it. It knows
// nothing of the broker: the page asks the API, as any program could.
//
//  1. New makes, of the handler of the API, one that answers browsers as well.
//  2. The page's files are answered from the binary (files).
//  3. Whoever logs in is judged by the API (Page.logIn). Their credentials go into a cookie, sealed with a key that the cluster shares.
//  4. A request of the page for the API gets the credentials out of the cookie (Page.lend), and is from there on like any other.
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
	// Agree has the nodes of a cluster agree on the key, if they can, before somebody logs in.
	Agree func(context.Context)
	// Life is how long somebody stays logged in.
	Life time.Duration
	// Headers are set in every answer, in place of the page's own.
	Headers map[string]string
	// Issuers are the origins of those who give the page tokens: https://idp.example.org
	Issuers []string
	// Prefix stands before all paths, as the browser sees them.
	Prefix string
	// Clock returns the time. Nil: the machine's.
	Clock func() time.Time
}

// KeySize is how long the key of sessions is.
const KeySize = 32

// Page answers browsers.
type Page struct {
	Options
	api    http.Handler
	policy string
}

// Paths of the page's own. All others are the API's.
const (
	below       = "/page/"
	sessionPath = below + "session"
	returned    = "/js/oidc-oauth/login-callback.html" // where issuers send users back to: what is registered with them for RabbitMQ's page
)

// Asked is the header with which the page marks its requests. A browser lets no other site send it.
const Asked = "X-Warren-Page"

// New returns what makes a handler that answers browsers of one that answers the API.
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
			p.lend(r)
			unmark(r.URL)
			w = quiet{w}
		}
		p.api.ServeHTTP(w, r)
	}
}

// unmark restores the names . and .. in a path. A browser takes them for steps, however they are encoded, so the page writes $. and $..;
// a dollar sign that belongs to a name it encodes.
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

// file answers with a file of the page.
func (p *Page) file(w http.ResponseWriter, r *http.Request, name string) {
	all := files()
	from, rest, versioned := strings.Cut(name, "/")
	if versioned { // another version's page may be open, or another node's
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
	if overTLS(r) { // browsers complain of it elsewhere
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
	}
	for name, value := range p.Headers {
		h.Set(name, value)
	}
	f.answer(w, r, versioned && from == version)
}

// session lets somebody log in, or out.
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

// logIn has the API judge credentials, and begins a session with them. The answer is the API's: who that is, or why not.
func (p *Page) logIn(w http.ResponseWriter, r *http.Request) {
	var c credentials
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, logInMax)).Decode(&c); err != nil {
		refuse(w, http.StatusBadRequest, "bad_request", "a session wants {\"user\": ..., \"password\": ...} or {\"token\": ...}")
		return
	}
	ask := r.Clone(r.Context())
	ask.Method, ask.Body, ask.ContentLength, ask.Header = http.MethodGet, http.NoBody, 0, http.Header{}
	ask.URL.Path, ask.URL.RawPath, ask.URL.RawQuery = "/api/whoami", "", ""
	c.show(ask)
	var said api.Recorder
	p.api.ServeHTTP(&said, ask)
	if said.Status == http.StatusOK {
		p.Agree(r.Context())
		c.Until = p.Clock().Add(p.Life).Unix()
		p.keep(w, r, p.seal(&c))
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(said.Status)
	_, _ = w.Write(said.Body.Bytes()) // whoever asked may be gone
}

// refuse answers as the API does.
func refuse(w http.ResponseWriter, status int, kind, reason string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": kind, "reason": reason}) // whoever asked may be gone
}

func bug(format string, values ...any) { panic("page: " + fmt.Sprintf(format, values...)) }

// quiet asks for no password: the browser would, over the page.
type quiet struct{ http.ResponseWriter }

// WriteHeader implements http.ResponseWriter.
func (q quiet) WriteHeader(status int) {
	q.Header().Del("Www-Authenticate")
	q.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (q quiet) Unwrap() http.ResponseWriter { return q.ResponseWriter }
