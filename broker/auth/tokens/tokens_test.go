package tokens

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/warrenmq/warren/broker/auth"
)

// TestAnIssuerSpeaksForItsOwnServers: what it says of an opaque token opens no resource server that trusts another issuer.
func TestAnIssuerSpeaksForItsOwnServers(t *testing.T) {
	audience := ""
	teller := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"active": true, "sub": "ann", "exp": 4000000000, "scope": "tag:administrator", "aud": "`+audience+`"}`)
	}))
	defer teller.Close()
	issuer := func(c IssuerConfig) *Issuer {
		i, err := NewIssuer(c, nil)
		if err != nil {
			t.Fatal(err)
		}
		return i
	}
	of := issuer(IssuerConfig{Introspection: teller.URL, IntrospectionID: "warren"})
	all := &Tokens{Servers: []*Server{{ID: "staging", Issuer: of}, {ID: "production", Issuer: issuer(IssuerConfig{Keys: teller.URL})}}}
	login := func() error {
		_, err := all.Login(context.Background(), &auth.Credentials{Password: "opaque"})
		return err
	}
	if audience = "staging"; login() != nil {
		t.Errorf("its own server: %v", login())
	}
	if audience = "production"; !errors.Is(login(), auth.ErrRefused) {
		t.Errorf("another issuer's server: %v", login())
	}
}

// TestASecretThatAnybodyCanFetch signs nothing.
func TestASecretThatAnybodyCanFetch(t *testing.T) {
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"keys": [{"kty": "oct", "kid": "1", "alg": "HS256", "k": "c2VjcmV0LXNlY3JldC1zZWNyZXQtc2VjcmV0"}]}`)
	}))
	defer keys.Close()
	i, err := NewIssuer(IssuerConfig{Keys: keys.URL}, nil)
	if err != nil {
		t.Fatal(err)
	}
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "ann", "aud": "rabbitmq", "exp": int64(4000000000)})
	token.Header["kid"] = "1"
	signed, err := token.SignedString([]byte("secret-secret-secret-secret"))
	if err != nil {
		t.Fatal(err)
	}
	all := &Tokens{Servers: []*Server{{ID: "rabbitmq", Issuer: i}}}
	if who, err := all.Login(context.Background(), &auth.Credentials{Password: auth.Secret(signed)}); err == nil {
		t.Errorf("%s is let in", who.Name)
	}
}

// signer is a key of an issuer.
type signer struct {
	t   *testing.T
	key *rsa.PrivateKey
}

func newSigner(t *testing.T) signer {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return signer{t, key}
}

// set is a key set that has the key, with further fields.
func (s signer) set(id, more string) string {
	return fmt.Sprintf(`{"keys": [{"kty": "RSA", "kid": %q, "e": "AQAB", "n": %q %s}]}`, id, base64.RawURLEncoding.EncodeToString(s.key.N.Bytes()), more)
}

// login signs a token, and logs in with it.
func (s signer) login(i *Issuer, id string) error {
	token := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{"sub": "ann", "aud": "rabbitmq", "exp": int64(4000000000)})
	token.Header["kid"] = id
	signed, err := token.SignedString(s.key)
	if err != nil {
		s.t.Fatal(err)
	}
	all := &Tokens{Servers: []*Server{{ID: "rabbitmq", Issuer: i}}}
	_, err = all.Login(s.t.Context(), &auth.Credentials{Password: auth.Secret(signed)})
	return err
}

// TestKeysAsIssuersWriteThem: whatever stands beside a key's numbers, it admits its own tokens and no others.
func TestKeysAsIssuersWriteThem(t *testing.T) {
	s, stranger := newSigner(t), newSigner(t)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, s.key.Public(), s.key)
	if err != nil {
		t.Fatal(err)
	}
	inHex := base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "%X", sha256.Sum256(der)))
	certificate := fmt.Sprintf(`, "x5c": [%q]`, base64.StdEncoding.EncodeToString(der))
	for _, more := range []string{
		"", certificate, certificate + `, "x5t": "` + inHex + `"`, certificate + `, "x5t#S256": "` + inHex + `"`,
		`, "x5u": "http://issuer.invalid/certificate"`, `, "alg": "RS256"`, `, "alg": "SHA256withRSA"`,
		`, "alg": "RSA"`, `, "use": "signature"`, `, "key_ops": ["verify", "get"]`, `, "x5c": "AAAA"`,
	} {
		keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, s.set("1", more)) }))
		defer keys.Close()
		i, err := NewIssuer(IssuerConfig{Keys: keys.URL}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if own, other := s.login(i, "1"), stranger.login(i, "1"); own != nil || !errors.Is(other, auth.ErrRefused) {
			t.Errorf("with %.60s: its own token: %v; another's: %v", more, own, other)
		}
	}
}

// TestKeysThatHaveMovedAreFound by the discovery document.
func TestKeysThatHaveMovedAreFound(t *testing.T) {
	s := newSigner(t)
	var current atomic.Value // the key's id, and its path
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch id := fmt.Sprint(current.Load()); r.URL.Path {
		case "/.well-known/openid-configuration":
			_, _ = io.WriteString(w, `{"jwks_uri": "https://`+r.Host+"/"+id+`"}`)
		case "/" + id:
			_, _ = io.WriteString(w, s.set(id, ""))
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	i, err := NewIssuer(IssuerConfig{URL: server.URL, Transport: server.Client().Transport}, nil)
	if err != nil {
		t.Fatal(err)
	}
	current.Store("old")
	if err := s.login(i, "old"); err != nil {
		t.Fatal(err)
	}
	current.Store("new")
	if first, second := s.login(i, "new"), s.login(i, "new"); second != nil {
		t.Errorf("after the move: %v, and then %v", first, second)
	}
}

// TestTheDocumentOfAnotherIssuer is rejected if the operator asks for that.
func TestTheDocumentOfAnotherIssuer(t *testing.T) {
	s := newSigner(t)
	for path, same := range map[string]bool{"/realm": true, "/realm/": true, "": true, "/real": false, "/other": false, ".invalid/realm": false} {
		server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			said := fmt.Sprintf(`{"issuer": "https://%s%s", "jwks_uri": "https://%[1]s/keys"}`, r.Host, path)
			if r.URL.Path == "/keys" {
				said = s.set("1", "")
			}
			_, _ = io.WriteString(w, said)
		}))
		defer server.Close()
		for _, verify := range []bool{false, true} {
			i := must(NewIssuer(IssuerConfig{URL: server.URL + "/realm", VerifyIssuer: verify, Transport: server.Client().Transport}, nil))
			if err := s.login(i, "1"); (err == nil) != (same || !verify) {
				t.Errorf("%q, verified %v: %v", path, verify, err)
			}
		}
	}
}

// TestKeysMayShareAnID: an issuer lists a key once for each algorithm. A token needs an entry with its own.
func TestKeysMayShareAnID(t *testing.T) {
	s := newSigner(t)
	for algorithms, admitted := range map[[2]string]bool{{"RSA-OAEP", "RS256"}: true, {"PS256", "RS256"}: true, {"RS256", "PS256"}: true, {"RSA-OAEP", "PS256"}: false} {
		both := s.set("1", `, "alg": "`+algorithms[0]+`"`) + s.set("1", `, "alg": "`+algorithms[1]+`"`)
		keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, strings.Replace(both, `]}{"keys": [`, ",", 1))
		}))
		defer keys.Close()
		i, err := NewIssuer(IssuerConfig{Keys: keys.URL}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.login(i, "1"); (err == nil) != admitted {
			t.Errorf("%v: %v", algorithms, err)
		}
	}
}

// TestAnInsecureEndpointFailsOnlyWhatNeedsIt, and is sent nothing.
func TestAnInsecureEndpointFailsOnlyWhatNeedsIt(t *testing.T) {
	s := newSigner(t)
	plain := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("%s without TLS", r.Method) }))
	defer plain.Close()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/redirected" {
			http.Redirect(w, r, plain.URL, http.StatusFound)
		}
		_, _ = io.WriteString(w, map[string]string{
			"/keys":  s.set("1", ""),
			"/mixed": `{"jwks_uri": "https://` + r.Host + `/keys", "introspection_endpoint": "` + plain.URL + `"}`,
			"/plain": `{"jwks_uri": "` + plain.URL + `"}`,
		}[r.URL.Path])
	}))
	defer server.Close()
	for document, admitted := range map[string]bool{"mixed": true, "plain": false, "redirected": false} {
		i, err := NewIssuer(IssuerConfig{URL: server.URL, Discovery: document, Transport: server.Client().Transport}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.login(i, "1"); (err == nil) != admitted {
			t.Errorf("%s: a signed token: %v", document, err)
		}
		if _, err := i.introspect(t.Context(), "opaque"); err == nil {
			t.Errorf("%s: an opaque token is taken", document)
		}
	}
}

// TestScopesInLists are flattened and split where RabbitMQ does it, and nowhere else.
func TestScopesInLists(t *testing.T) {
	for text, tags := range map[string]string{
		`{"roles": [["tag:a"], "tag:b"]}`:                                   "a,b",
		`{"roles": ["tag:a", "not tag:b"]}`:                                 "a",
		`{"authorization": {"permissions": [{"scopes": ["tag:a tag:b"]}]}}`: "a,b",
	} {
		var claims jwt.MapClaims
		if err := json.Unmarshal([]byte(text), &claims); err != nil {
			t.Fatal(err)
		}
		if g, err := (&Server{MoreScopes: []string{"roles"}}).grants(claims); err != nil || strings.Join(g.tags, ",") != tags {
			t.Errorf("%s: %+v, %v", text, g, err)
		}
	}
}

// TestTokensAsIssuersWriteThem: in each form, the signature and the time still count.
func TestTokensAsIssuersWriteThem(t *testing.T) {
	own, other := ed25519.NewKeyFromSeed(make([]byte, 32)), ed25519.NewKeyFromSeed([]byte(strings.Repeat("x", 32)))
	plain, padded := base64.RawURLEncoding.EncodeToString, base64.URLEncoding.EncodeToString
	for n, c := range []struct {
		encode           func([]byte) string
		alg, keyAlg, nbf string
		allowed          []string
		taken            bool
	}{
		{padded, "EdDSA", "", "1", nil, true},
		{plain, "Ed25519", "", "1", nil, true},
		{plain, "Ed25519", "Ed25519", "1", []string{"Ed25519"}, true},
		{plain, "Ed25519", "", "1", []string{"RS256"}, false},
		{plain, "EdDSA", "", `"1700000000"`, nil, true},
		{plain, "EdDSA", "", "null", nil, true},
		{plain, "EdDSA", "", "-62135596800", nil, true},
		{plain, "EdDSA", "", `"3999999999"`, nil, false},
		{plain, "EdDSA", "", `"NaN"`, nil, false},
		{plain, "EdDSA", "", `"tomorrow"`, nil, false},
	} {
		key, err := parseKey(fmt.Appendf(nil, `{"kty": "OKP", "crv": "Ed25519", "alg": %q, "x": %q}`, c.keyAlg, plain(own[32:])))
		if err != nil {
			t.Error(n, err)
		}
		i := &Issuer{IssuerConfig: IssuerConfig{Algorithms: c.allowed}}
		i.given = append(i.given, key)
		all := &Tokens{Servers: []*Server{{ID: "rabbitmq", Issuer: i}}}
		text := c.encode(fmt.Appendf(nil, `{"alg": %q}`, c.alg)) + "." + c.encode(fmt.Appendf(nil, `{"aud": "rabbitmq", "exp": 4000000000, "nbf": %s}`, c.nbf))
		login := func(key ed25519.PrivateKey) error {
			_, err := all.Login(t.Context(), &auth.Credentials{Password: auth.Secret(text + "." + c.encode(ed25519.Sign(key, []byte(text))))})
			return err
		}
		if (login(own) == nil) != c.taken || !errors.Is(login(other), auth.ErrRefused) {
			t.Errorf("case %d: its own token: %v; another's: %v", n, login(own), login(other))
		}
	}
}

// TestAnExpiredTokenAllowsNothing, even before its connection is closed.
func TestAnExpiredTokenAllowsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		account, err := new(Tokens).accept(&Server{}, jwt.MapClaims{"scope": "read:*/*", "exp": float64(time.Now().Unix() + 60)})
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []error{nil, auth.ErrRefused} {
			if err := account.Check(t.Context(), auth.Question{VHost: "/"}); !errors.Is(err, want) {
				t.Errorf("%v, want %v", err, want)
			}
			time.Sleep(time.Minute)
		}
	})
}

// answering is an issuer without a socket. It gives the same answer to every request.
type answering struct {
	body  string
	asked int
}

func (a *answering) RoundTrip(*http.Request) (*http.Response, error) {
	a.asked++
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(a.body))}, nil
}

func (a *answering) issuer(t *testing.T) *Issuer {
	i, err := NewIssuer(IssuerConfig{Keys: "https://issuer.invalid", Introspection: "https://issuer.invalid", IntrospectionID: "warren", Transport: a}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// TestWhenKeysAreFetchedAgain: once they are old, so that a withdrawn one ends; for unknown keys, no more than once a second.
func TestWhenKeysAreFetchedAgain(t *testing.T) {
	s := newSigner(t)
	synctest.Test(t, func(t *testing.T) {
		s.t = t
		a := &answering{body: s.set("old", "")}
		i := a.issuer(t)
		first := s.login(i, "old")
		a.body = s.set("new", "")
		time.Sleep(keysTime + time.Second)
		if later := s.login(i, "old"); first != nil || !errors.Is(later, auth.ErrRefused) {
			t.Errorf("at first %v, later %v", first, later)
		}
		began, before := time.Now(), a.asked
		for range 5 {
			_ = s.login(i, "unknown")
		}
		if asked := a.asked - before; time.Duration(asked)*fetchInterval > time.Since(began) {
			t.Errorf("%d requests in %v", asked, time.Since(began))
		}
	})
}

// TestAKeyThatIsReplacedUnderItsID, or that has none, is fetched. Wrong signatures cause one request a second, and wait for none.
func TestAKeyThatIsReplacedUnderItsID(t *testing.T) {
	old, next := newSigner(t), newSigner(t)
	for _, id := range []string{"1", ""} {
		synctest.Test(t, func(t *testing.T) {
			old.t, next.t = t, t
			a := &answering{body: old.set(id, "")}
			i := a.issuer(t)
			first := old.login(i, id)
			a.body = next.set(id, "")
			time.Sleep(fetchInterval)
			if later := next.login(i, id); first != nil || later != nil {
				t.Errorf("kid %q: the old key at first: %v; the new one: %v", id, first, later)
			}
			for _, a.body = range []string{a.body, "out of order"} {
				time.Sleep(fetchInterval)
				began, before := time.Now(), a.asked
				for range 5 {
					if wrong, right := old.login(i, id), next.login(i, id); !errors.Is(wrong, auth.ErrRefused) || right != nil {
						t.Errorf("kid %q: the old key: %v; the new one: %v", id, wrong, right)
					}
				}
				if a.asked != before+1 || time.Since(began) > 0 {
					t.Errorf("kid %q: %d requests in %v", id, a.asked-before, time.Since(began))
				}
			}
		})
	}
}

// TestAnInactiveTokenIsRefused, whatever else the issuer says of it.
func TestAnInactiveTokenIsRefused(t *testing.T) {
	for active, taken := range map[string]bool{"true": true, "false": false, "null": false} {
		a := &answering{body: `{"active": ` + active + `, "aud": "mq", "exp": 4000000000}`}
		all := &Tokens{Servers: []*Server{{ID: "mq", Issuer: a.issuer(t)}}}
		if _, err := all.Login(t.Context(), &auth.Credentials{Password: "opaque"}); (err == nil) != taken {
			t.Errorf("active is %s: %v", active, err)
		}
	}
}
