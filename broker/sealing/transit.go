package sealing

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/redact"
)

// Transit is a Service for the transit engine of Vault or OpenBao, which keeps one master key per vhost and wraps keys on request.
type Transit struct {
	TransitConfig
	client http.Client
}

// TransitConfig specifies the engine.
type TransitConfig struct {
	URL    string // of the server
	Mount  string // of the engine
	Prefix string // of key names
	// Namespace is where the engine is mounted. Default: there are no namespaces.
	Namespace string
	// Token returns the broker's token for the server. It may change.
	Token func() (string, error)
	// Lasts is how long open vhosts stay open while the engine does not answer.
	Lasts time.Duration
	// Transport makes the connections. nil: http.DefaultTransport.
	Transport http.RoundTripper
}

const (
	transitTime      = 10 * time.Second // timeout of a request
	transitAnswerMax = 1 << 20          // bytes of a response
)

// NewTransit returns a Transit. It does not connect yet.
func NewTransit(c TransitConfig) *Transit {
	t := &Transit{TransitConfig: c}
	t.client = http.Client{Transport: c.Transport, Timeout: transitTime, CheckRedirect: func(to *http.Request, _ []*http.Request) error {
		return fmt.Errorf("it sends the token elsewhere, to %s: give the address of the node that is active", to.URL.Host)
	}}
	return t
}

// Name implements Service.
func (t *Transit) Name() string { return redact.URLs(t.URL) }

// Lasts implements Service.
func (t *Transit) Lasts() time.Duration { return t.TransitConfig.Lasts }

// answer holds the fields of the engine's responses that are used.
type answer struct {
	Errors []string
	Data   struct {
		Plaintext, Ciphertext string
		Latest                int `json:"latest_version"`
	}
}

// saysLost reports whether the engine itself says that a key is missing or does not fit. A proxy without a route answers with the same
// statuses but without a list of errors, and a server without the engine with a 404 that has a reason.
func (a answer) saysLost(status int) bool {
	return status == http.StatusBadRequest && len(a.Errors) > 0 || status == http.StatusNotFound && a.Errors != nil && len(a.Errors) == 0
}

// Wrap implements Service.
func (t *Transit) Wrap(ctx context.Context, vhost, like string, key []byte) (wrapped, by string, err error) {
	name, _, _ := strings.Cut(like, ":")
	if name == "" {
		if name, err = t.make(ctx, vhost); err != nil {
			return "", "", err
		}
	}
	a, err := t.ask(ctx, http.MethodPost, "encrypt/"+name, map[string]any{
		"plaintext": base64.StdEncoding.EncodeToString(key), "associated_data": base64.StdEncoding.EncodeToString([]byte(vhost)),
	})
	if err != nil {
		return "", "", err
	}
	words := strings.SplitN(a.Data.Ciphertext, ":", 3) // vault:v1:...
	if len(words) != 3 {
		return "", "", fmt.Errorf("%s answers something else than a wrapped key", t.Name())
	}
	return a.Data.Ciphertext, name + ":" + words[1], nil
}

// make creates a master key for a vhost, with a name that people can recognise. A recreated vhost gets a different one.
func (t *Transit) make(ctx context.Context, vhost string) (name string, err error) {
	chance := make([]byte, 6)
	rand.Read(chance)
	readable := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}, vhost)
	name = t.Prefix + readable[:min(len(readable), 40)] + "-" + hex.EncodeToString(chance)
	_, err = t.ask(ctx, http.MethodPost, "keys/"+name, map[string]any{"type": "aes256-gcm96"})
	return name, err
}

// Unwrap implements Service.
func (t *Transit) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	name, _, _ := strings.Cut(by, ":")
	a, err := t.ask(ctx, http.MethodPost, "decrypt/"+name, map[string]any{
		"ciphertext": wrapped, "associated_data": base64.StdEncoding.EncodeToString([]byte(vhost)),
	})
	if err != nil {
		return nil, err
	}
	return base64.StdEncoding.DecodeString(a.Data.Plaintext)
}

// Newest implements Service.
func (t *Transit) Newest(ctx context.Context, like string) (string, error) {
	name, _, _ := strings.Cut(like, ":")
	a, err := t.ask(ctx, http.MethodGet, "keys/"+name, nil)
	return fmt.Sprintf("%s:v%d", name, a.Data.Latest), err
}

// Delete implements Service.
func (t *Transit) Delete(ctx context.Context, by string) error {
	name, _, _ := strings.Cut(by, ":")
	_, err := t.ask(ctx, http.MethodPost, "keys/"+name+"/config", map[string]any{"deletion_allowed": true})
	if err == nil {
		_, err = t.ask(ctx, http.MethodDelete, "keys/"+name, nil)
	}
	if errors.Is(err, ErrLost) { // it is deleted already
		return nil
	}
	return err
}

// ask sends a request to the engine. It returns ErrLost if the key does not exist or cannot perform the operation.
func (t *Transit) ask(ctx context.Context, method, path string, body map[string]any) (a answer, err error) {
	at, err := url.JoinPath(t.URL, "v1", t.Mount, path) //nolint:gosec // the operator names mount and prefix; of a vhost, make keeps only letters and digits
	if err != nil {
		return a, err
	}
	var content io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return a, err
		}
		content = bytes.NewReader(text)
	}
	r, err := http.NewRequestWithContext(ctx, method, at, content)
	if err != nil {
		return a, err
	}
	token, err := t.Token()
	if err != nil {
		return a, fmt.Errorf("the token for %s cannot be read: %w", t.Name(), err)
	}
	r.Header.Set("X-Vault-Token", token)
	r.Header.Set("X-Vault-Request", "true")
	if t.Namespace != "" {
		r.Header.Set("X-Vault-Namespace", t.Namespace)
	}
	if method == http.MethodPost {
		r.Header["Idempotency-Key"] = nil // net/http then repeats it if a kept-alive connection was closed; no header is sent
	}
	said, err := t.client.Do(r)
	if err != nil {
		return a, err
	}
	defer func() { _ = said.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(said.Body, transitAnswerMax))
	if err != nil {
		return a, err
	}
	err = json.Unmarshal(text, &a)
	switch {
	case a.saysLost(said.StatusCode):
		return a, fmt.Errorf("%w: %s answers %s to %s: %s", ErrLost, t.Name(), said.Status, path, strings.Join(a.Errors, "; "))
	case said.StatusCode >= http.StatusMultipleChoices:
		return a, fmt.Errorf("%s answers %s to %s: %s", t.Name(), said.Status, path, cmp.Or(strings.Join(a.Errors, "; "), "without a reason"))
	case len(text) == 0:
		return a, nil
	}
	return a, err
}
