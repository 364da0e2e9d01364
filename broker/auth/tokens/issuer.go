package tokens

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/redact"
)

// Issuer is a signer of tokens. Create one with NewIssuer.
type Issuer struct {
	IssuerConfig
	given []signingKey // from files
	http  http.Client

	turn    chan struct{} // a lock, held while keys are fetched
	fetched atomic.Pointer[keys]
	found   *endpoints // owner: the holder of turn
}

// IssuerConfig specifies an issuer.
type IssuerConfig struct {
	// URL is the issuer's base URL. Discovery is the path of its discovery document, requested with Parameters.
	URL, Discovery string
	Parameters     url.Values
	// VerifyIssuer rejects a discovery document that does not lie below the issuer that it names.
	VerifyIssuer bool
	// Keys is the URL of its key set. "": from discovery.
	Keys string
	// DefaultKey is the key of tokens that name none.
	DefaultKey string
	// Algorithms are the accepted signature algorithms. nil: all that fit the key.
	Algorithms []string
	// Introspection is the endpoint that resolves opaque tokens; the broker authenticates to it as IntrospectionID. "": from discovery.
	Introspection, IntrospectionID string
	IntrospectionSecret            auth.Secret
	// Transport makes the connections.
	Transport http.RoundTripper
	// Failed is called when the keys cannot be refreshed and the previous ones stay in use. It may be nil.
	Failed func(error)
}

// About returns the URL of the issuer's discovery document.
func (c IssuerConfig) About() string {
	path := cmp.Or(c.Discovery, ".well-known/openid-configuration")
	at := strings.TrimRight(c.URL, "/") + "/" + strings.TrimLeft(path, "/")
	if len(c.Parameters) > 0 {
		at += "?" + c.Parameters.Encode()
	}
	return at
}

// keys are an issuer's signing keys, and when they were fetched.
type keys struct {
	all []signingKey
	at  time.Time // also set by a failed attempt
	err error     // why that attempt failed
}

// endpoints are the URLs from an issuer's discovery document.
type endpoints struct {
	Issuer        string `json:"issuer"`
	Keys          string `json:"jwks_uri"`
	Introspection string `json:"introspection_endpoint"`
}

const (
	keysTime      = 5 * time.Minute // after which keys are fetched again
	fetchInterval = time.Second     // between two fetches caused by unknown keys or wrong signatures
	fetchTime     = 5 * time.Second // timeout of a request to the issuer
	answerMax     = 1 << 20         // bytes of an answer
)

var errNoAnswer = errors.New("the issuer of tokens gives no answer")

// NewIssuer returns an Issuer. files are PEM key files by key id. It does not connect yet.
func NewIssuer(c IssuerConfig, files map[string]string) (*Issuer, error) {
	i := &Issuer{IssuerConfig: c, turn: make(chan struct{}, 1)}
	i.http = http.Client{Transport: c.Transport, Timeout: fetchTime, CheckRedirect: func(to *http.Request, via []*http.Request) error {
		if to.URL.Scheme != "https" || len(via) > 3 {
			return errors.New("it redirects, which is not followed")
		}
		return nil
	}}
	for id, file := range files {
		key, err := readKey(file, id)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		i.given = append(i.given, key)
	}
	return i, nil
}

// HasKeys reports whether the issuer has keys from files, which need no fetching.
func (i *Issuer) HasKeys() bool { return len(i.given) > 0 }

// verify checks a token's signature and returns its claims. It does not check the validity period.
func (i *Issuer) verify(ctx context.Context, token string) (jwt.MapClaims, error) {
	claims, err := i.parse(token, i.given)
	if err == nil || i.Keys == "" && i.URL == "" {
		return claims, refuse(err)
	}
	began := time.Now()
	have := i.fetched.Load()
	if have != nil && began.Sub(have.at) > keysTime {
		have = i.renew(ctx, have)
	}
	if have != nil && have.all != nil {
		claims, err = i.parse(token, have.all)
		if errors.Is(err, jwt.ErrTokenSignatureInvalid) && began.Sub(have.at) >= fetchInterval { // the key may have been replaced under its id
			if fresh, failure := i.fetch(ctx, began); failure == nil {
				claims, err = i.parse(token, fresh.all)
			}
		}
		if !errors.Is(err, errNoKey) {
			return claims, refuse(err)
		}
	}
	fresh, err := i.fetch(ctx, began)
	if err != nil {
		return nil, err
	}
	claims, err = i.parse(token, fresh.all)
	return claims, refuse(err)
}

// refuse converts a token error to an auth.ErrRefused.
func refuse(err error) error {
	if err == nil {
		return nil
	}
	return auth.Refused("the token is not taken: " + strings.ReplaceAll(err.Error(), "\n", ", "))
}

func (i *Issuer) parse(token string, from []signingKey) (jwt.MapClaims, error) {
	options := []jwt.ParserOption{jwt.WithoutClaimsValidation(), jwt.WithPaddingAllowed()}
	if len(i.Algorithms) > 0 {
		options = append(options, jwt.WithValidMethods(i.Algorithms))
	}
	claims := jwt.MapClaims{}
	_, err := jwt.NewParser(options...).ParseWithClaims(token, claims, func(t *jwt.Token) (any, error) {
		id, _ := t.Header["kid"].(string)
		return findKeys(from, cmp.Or(id, i.DefaultKey), t.Method.Alg())
	})
	return claims, err
}

// renew refreshes stale keys, unless a fetch is in progress. If that fails, the old keys stay for another keysTime.
func (i *Issuer) renew(ctx context.Context, have *keys) *keys {
	select {
	case i.turn <- struct{}{}:
	default:
		return have
	}
	defer func() { <-i.turn }()
	fresh, err := i.load(ctx)
	if err != nil {
		if i.Failed != nil {
			i.Failed(fmt.Errorf("the issuer's keys cannot be fetched again, and the last ones stay: %w", err))
		}
		fresh = &keys{all: have.all, at: time.Now()}
	}
	i.fetched.Store(fresh)
	return fresh
}

// fetch returns keys fetched after since. The issuer is asked at most once a second, however many tokens have unknown keys.
func (i *Issuer) fetch(ctx context.Context, since time.Time) (*keys, error) {
	select {
	case i.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, errNoAnswer
	}
	defer func() { <-i.turn }()
	have := cmp.Or(i.fetched.Load(), &keys{})
	if have.at.After(since) {
		return have, have.err
	}
	if pause := fetchInterval - time.Since(have.at); pause > 0 {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil, errNoAnswer
		}
	}
	fresh, err := i.load(ctx)
	if err != nil {
		fresh = &keys{all: have.all, at: time.Now(), err: err}
	}
	i.fetched.Store(fresh)
	return fresh, err
}

// load fetches the keys. A response without a usable key is an error.
func (i *Issuer) load(ctx context.Context) (*keys, error) {
	at := i.Keys
	if at == "" {
		e, err := i.discover(ctx)
		if err != nil {
			return nil, err
		}
		at = e.Keys
	}
	var answer struct{ Keys []json.RawMessage }
	if err := i.ask(ctx, at, nil, &answer); err != nil {
		i.found = nil // the keys may have moved
		return nil, err
	}
	fresh := &keys{at: time.Now()}
	for _, raw := range answer.Keys {
		if key, err := parseKey(raw); err == nil {
			fresh.all = append(fresh.all, key)
		}
	}
	if fresh.all == nil {
		return nil, fmt.Errorf("%s has no key", redact.URLs(at))
	}
	return fresh, nil
}

// discover returns the issuer's endpoints, and fetches them if they are not known.
func (i *Issuer) discover(ctx context.Context) (*endpoints, error) {
	if i.found != nil {
		return i.found, nil
	}
	var e endpoints
	if err := i.ask(ctx, i.About(), nil, &e); err != nil {
		return nil, err
	}
	if i.VerifyIssuer && !strings.HasPrefix(i.About(), strings.TrimRight(e.Issuer, "/")+"/") {
		return nil, fmt.Errorf("%s is of the issuer %q: correct the issuer, or set discovery.verify_issuer = false in auth_oauth2", redact.URLs(i.About()), e.Issuer)
	}
	if err := i.checkEndpoint("jwks_uri", e.Keys); err != nil {
		return nil, err
	}
	i.found = &e
	return i.found, nil
}

// checkEndpoint rejects a field of the discovery document that is missing or not secure.
func (i *Issuer) checkEndpoint(field, address string) error {
	if u, err := url.Parse(address); err != nil || u.Scheme != "https" {
		return fmt.Errorf("%s has %q for %s, which is no https address: correct the issuer, or set %[3]s in auth_oauth2", redact.URLs(i.About()), address, field)
	}
	return nil
}

// introspect returns the claims of an opaque token (RFC 7662).
func (i *Issuer) introspect(ctx context.Context, token string) (jwt.MapClaims, error) {
	at := i.Introspection
	if at == "" {
		select {
		case i.turn <- struct{}{}:
		case <-ctx.Done():
			return nil, errNoAnswer
		}
		e, err := i.discover(ctx)
		<-i.turn
		if err != nil {
			return nil, err
		}
		at = e.Introspection
		if err := i.checkEndpoint("introspection_endpoint", at); err != nil {
			return nil, err
		}
	}
	claims := jwt.MapClaims{}
	if err := i.ask(ctx, at, url.Values{"token": {token}}, &claims); err != nil {
		return nil, err
	}
	if claims["active"] != true {
		return nil, auth.Refused("the issuer does not know the token, or it holds no more")
	}
	return claims, nil
}

// ask fetches JSON. With a form it is a POST, authenticated as IntrospectionID. Errors never include the form.
func (i *Issuer) ask(ctx context.Context, at string, form url.Values, into any) error {
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(ctx, method, at, strings.NewReader(form.Encode()))
	if err != nil {
		return fmt.Errorf("%q is no URL", redact.URLs(at))
	}
	r.Header.Set("Accept", "application/json")
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header["Idempotency-Key"] = nil // net/http then repeats it if a kept-alive connection was closed; no header is sent
		r.SetBasicAuth(url.QueryEscape(i.IntrospectionID), url.QueryEscape(string(i.IntrospectionSecret)))
	}
	answer, err := i.http.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", redact.URLs(at), answer.Status)
	}
	if err := json.NewDecoder(io.LimitReader(answer.Body, answerMax)).Decode(into); err != nil {
		return fmt.Errorf("%s answers with something else than expected: %w", redact.URLs(at), err)
	}
	return nil
}
