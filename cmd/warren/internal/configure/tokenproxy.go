package configure

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/management"
)

// tokenProxy requests tokens from issuers on behalf of a page, adding the client secret that the page is not given. As with RabbitMQ's
// proxy, the page finds it in the issuer's metadata, which it reads through this handler.
type tokenProxy struct {
	sources map[string]tokenSource // by the id of the resource server
	failed  func(error)
}

// tokenSource is an issuer that requires a client secret.
type tokenSource struct {
	metadata string // URL of its discovery document
	secret   string
	client   *http.Client
}

const (
	issuerTime   = 15 * time.Second // for both requests to an issuer
	questionMax  = 64 << 10         // bytes of a request
	answerMax    = 1 << 20          // bytes of a response
	redirectsMax = 10               // for one request
)

func newTokenSource(metadata, secret string, transport http.RoundTripper) tokenSource {
	return tokenSource{metadata: metadata, secret: secret, client: &http.Client{Transport: transport, CheckRedirect: checkRedirect}}
}

// checkRedirect keeps the secret on the host of the token endpoint, and a request with TLS from going on without.
func checkRedirect(to *http.Request, via []*http.Request) error {
	switch last := via[len(via)-1].URL; {
	case len(via) > redirectsMax:
		return errors.New("it redirects too often")
	case dropsTLS(last, to.URL):
		return errors.New("it redirects to an address without TLS")
	case to.Method == http.MethodPost && to.URL.Host != last.Host:
		return errors.New("it redirects to another host, and the client secret is not sent on")
	}
	return nil
}

func dropsTLS(from, to *url.URL) bool { return from.Scheme == "https" && to.Scheme != "https" }

// ServeHTTP implements http.Handler.
func (p *tokenProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	id, described := strings.CutSuffix(strings.TrimPrefix(r.URL.Path, management.TokensPath), "/openid-configuration")
	source, known := p.sources[id]
	method := http.MethodPost
	if described {
		method = http.MethodGet
	}
	switch {
	case !known:
		w.WriteHeader(http.StatusNotFound)
		return
	case r.Method != method:
		w.Header().Set("Allow", method)
		w.WriteHeader(http.StatusMethodNotAllowed)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), issuerTime)
	defer cancel()
	about, err := source.describe(ctx)
	switch {
	case err == nil && described:
		path, _, _ := strings.Cut(r.RequestURI, "?")
		about["token_endpoint"] = origin(r) + strings.TrimSuffix(path, "/openid-configuration")
		writeAnswer(w, http.StatusOK, about)
		return
	case err == nil:
		err = source.ask(ctx, w, r, about)
	}
	if err != nil {
		if p.failed != nil {
			p.failed(fmt.Errorf("no token for a page from the issuer of %s: %w", id, err))
		}
		w.WriteHeader(http.StatusBadGateway)
	}
}

func writeAnswer(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value) // the client may be gone
}

// describe returns the issuer's discovery document, if it names a token endpoint that the secret may be sent to.
func (s tokenSource) describe(ctx context.Context) (about map[string]any, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.metadata, nil)
	if err != nil {
		return nil, err
	}
	status, err := s.do(request, &about)
	if status != 0 && status != http.StatusOK {
		return nil, fmt.Errorf("%s answers %d", request.URL.Redacted(), status)
	}
	if err != nil {
		return nil, err
	}
	endpoint, _ := about["token_endpoint"].(string)
	switch at, err := url.Parse(endpoint); {
	case err != nil || at.Host == "":
		return nil, fmt.Errorf("%s names no token_endpoint", request.URL.Redacted())
	case dropsTLS(request.URL, at):
		return nil, fmt.Errorf("%s names the token_endpoint %s, and the client secret is not sent without TLS", request.URL.Redacted(), at.Redacted())
	}
	return about, nil
}

// userGrants are the grants that prove a user's login at the issuer. The proxy itself requires no login, so with client_credentials it would
// hand the client's own token to any caller.
var userGrants = []string{"authorization_code", "refresh_token"}

// ask forwards the page's request with the secret, and relays the response.
func (s tokenSource) ask(ctx context.Context, w http.ResponseWriter, r *http.Request, about map[string]any) error {
	r.Body = http.MaxBytesReader(w, r.Body, questionMax)
	if err := r.ParseForm(); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return nil
	}
	if grants := r.PostForm["grant_type"]; len(grants) != 1 || !slices.Contains(userGrants, grants[0]) {
		writeAnswer(w, http.StatusBadRequest, map[string]string{"error": "unsupported_grant_type"})
		return nil
	}
	if !r.PostForm.Has("client_secret") {
		r.PostForm.Set("client_secret", s.secret)
	}
	endpoint, _ := about["token_endpoint"].(string)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(r.PostForm.Encode()))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	var answer any
	status, err := s.do(request, &answer)
	if err == nil {
		writeAnswer(w, status, answer)
	}
	return err
}

// do sends a request, and decodes its JSON response.
func (s tokenSource) do(request *http.Request, into any) (status int, err error) {
	answer, err := s.client.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(http.MaxBytesReader(nil, answer.Body, answerMax))
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	return answer.StatusCode, err
}

// origin returns the page's origin, from the headers of a reverse proxy if there is one. Of several values, the last is from the nearest proxy.
func origin(r *http.Request) string {
	said := func(name string) string {
		list := strings.Split(r.Header.Get(name), ",")
		return strings.TrimSpace(list[len(list)-1])
	}
	scheme := "http"
	if r.TLS != nil {
		scheme = "https"
	}
	if proto := strings.ToLower(said("X-Forwarded-Proto")); proto == "http" || proto == "https" {
		scheme = proto
	}
	at, err := url.Parse(scheme + "://" + cmp.Or(said("X-Forwarded-Host"), r.Host))
	if err != nil || at.Host == "" || at.User != nil || at.Path != "" || at.RawQuery != "" || at.Fragment != "" {
		at = &url.URL{Scheme: scheme, Host: r.Host}
	}
	if port := said("X-Forwarded-Port"); port != "" && strings.Trim(port, "0123456789") == "" {
		at.Host = net.JoinHostPort(at.Hostname(), port)
	}
	return at.Scheme + "://" + at.Host
}
