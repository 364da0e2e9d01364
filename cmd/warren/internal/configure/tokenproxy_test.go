package configure

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/management"
)

// issuerPages are the responses of issuers, by URL. One that is a URL itself is a redirect.
type issuerPages struct {
	pages map[string]string
	told  []string // the URLs that have received the secret
}

// RoundTrip implements http.RoundTripper.
func (p *issuerPages) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.PostFormValue("client_secret") != "" {
		p.told = append(p.told, r.URL.String())
	}
	w := httptest.NewRecorder()
	switch page, there := p.pages[r.URL.String()]; {
	case !there:
		http.NotFound(w, r)
	case strings.HasPrefix(page, "http"):
		http.Redirect(w, r, page, http.StatusTemporaryRedirect)
	default:
		_, _ = io.WriteString(w, page)
	}
	return w.Result(), nil
}

// ask sends a request to a proxy for the issuer with this discovery document.
func (p *issuerPages) ask(metadata, method, path string) (status int, logged string) {
	proxy := &tokenProxy{sources: map[string]tokenSource{"mq": newTokenSource(metadata, "canary", p)}, failed: func(err error) { logged = err.Error() }}
	r, w := httptest.NewRequest(method, management.TokensPath+path, strings.NewReader("grant_type=refresh_token")), httptest.NewRecorder()
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	proxy.ServeHTTP(w, r)
	return w.Code, logged
}

// TestTheClientSecretGoesOnlyToTheTokenEndpoint, and with TLS if the issuer is asked with TLS.
func TestTheClientSecretGoesOnlyToTheTokenEndpoint(t *testing.T) {
	names := func(endpoint string) string { return fmt.Sprintf(`{"token_endpoint":%q}`, endpoint) }
	pages := map[string]string{
		"https://a.test/token": "{}", "https://b.test/token": "{}", "http://a.test/token": "{}",
		"https://a.test/moved": "https://a.test/token", "https://a.test/away": "https://b.test/token", "https://a.test/down": "http://a.test/token",
		"https://a.test/loop": "https://a.test/loop", "https://b.test/about": names("https://b.test/token"), "http://a.test/about": names("http://a.test/token"),
		"http://a.test/other": names("https://b.test/token"),
	}
	for _, c := range []struct {
		about, told string
		status      int
	}{
		{names("https://b.test/token"), "https://b.test/token", http.StatusOK},
		{names("https://a.test/moved"), "https://a.test/moved https://a.test/token", http.StatusOK},
		{"https://b.test/about", "https://b.test/token", http.StatusOK},
		{names("https://a.test/away"), "https://a.test/away", http.StatusBadGateway},
		{names("https://a.test/down"), "https://a.test/down", http.StatusBadGateway},
		{names("http://a.test/token"), "", http.StatusBadGateway},
		{"http://a.test/other", "", http.StatusBadGateway},
		{"https://a.test/loop", "", http.StatusBadGateway},
	} {
		pages["https://a.test/about"] = c.about
		issuers := &issuerPages{pages: pages}
		status, logged := issuers.ask("https://a.test/about", http.MethodPost, "mq")
		if status != c.status || strings.Join(issuers.told, " ") != c.told || strings.Contains(logged, "canary") {
			t.Errorf("%s: %d, the secret went to %q; logged %q", c.about, status, issuers.told, logged)
		}
	}
	if status, logged := (&issuerPages{pages: pages}).ask("http://a.test/about", http.MethodPost, "mq"); status != http.StatusOK {
		t.Errorf("an issuer that is configured without TLS: %d, %s", status, logged)
	}
}

func TestTheLogSaysWhatIsWrongWithADiscoveryDocument(t *testing.T) {
	issuers := &issuerPages{pages: map[string]string{"https://a.test/null": "null", "https://a.test/empty": "{}"}}
	for name, want := range map[string]string{"absent": "answers 404", "null": "no token_endpoint", "empty": "no token_endpoint"} {
		if status, logged := issuers.ask("https://a.test/"+name, http.MethodGet, "mq/openid-configuration"); status != http.StatusBadGateway || !strings.Contains(logged, want) {
			t.Errorf("%s: %d, logged %q", name, status, logged)
		}
	}
}
