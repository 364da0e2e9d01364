package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	amqp "github.com/rabbitmq/amqp091-go"
)

// issuer signs tokens, tells of itself, and may change its keys. owner of what is below mu: whoever has it
type issuer struct {
	*httptest.Server
	t      *testing.T
	signer *signer

	mu     sync.Mutex
	keys   map[string]*ecdsa.PrivateKey
	now    string // the key that signs
	broken string // what it answers in place of its keys
	opaque map[string]jwt.MapClaims
	asked  int
}

func newIssuer(t *testing.T) *issuer {
	t.Helper()
	i := &issuer{t: t, signer: newSigner(t), keys: map[string]*ecdsa.PrivateKey{}, opaque: map[string]jwt.MapClaims{}}
	i.rotate("first")
	mux := http.NewServeMux()
	i.Server = httptest.NewUnstartedServer(mux)
	i.Config.ErrorLog = log.New(io.Discard, "", 0)
	i.TLS = &tls.Config{Certificates: []tls.Certificate{i.signer.server()}, MinVersion: tls.VersionTLS12}
	_ = i.Listener.Close()
	i.Listener = ownListener(t)
	i.StartTLS()
	t.Cleanup(i.Close)
	mux.HandleFunc("/realm/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]string{"issuer": i.URL + "/realm", "jwks_uri": i.URL + "/keys", "introspection_endpoint": i.URL + "/introspect"})
	})
	mux.HandleFunc("/keys", i.serveKeys)
	mux.HandleFunc("/introspect", func(w http.ResponseWriter, r *http.Request) {
		i.mu.Lock()
		defer i.mu.Unlock()
		claims := i.opaque[r.FormValue("token")]
		if id, secret, _ := r.BasicAuth(); id != "warren" || secret != "hidden" || r.Method != http.MethodPost {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if claims == nil {
			claims = jwt.MapClaims{"active": false}
		}
		_ = json.NewEncoder(w).Encode(claims)
	})
	return i
}

func (i *issuer) serveKeys(w http.ResponseWriter, _ *http.Request) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.asked++
	if i.broken != "" {
		_, _ = io.WriteString(w, i.broken)
		return
	}
	keys := []map[string]string{{"kty": "for something else", "kid": "odd"}}
	for id, key := range i.keys {
		point, err := key.PublicKey.Bytes()
		if err != nil {
			i.t.Error(err)
		}
		b64 := base64.RawURLEncoding.EncodeToString
		keys = append(keys, map[string]string{"kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "kid": id, "x": b64(point[1:33]), "y": b64(point[33:])})
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"keys": keys})
}

// rotate has a new key sign, in place of all others.
func (i *issuer) rotate(id string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		i.t.Fatal(err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys, i.now = map[string]*ecdsa.PrivateKey{id: key}, id
}

// breaks has the issuer answer with something else than its keys; "" ends that.
func (i *issuer) breaks(answer string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.broken = answer
}

// token signs one for the broker, for a user, with scopes, that holds for a while. more is further claims.
func (i *issuer) token(user string, holds time.Duration, scopes string, more jwt.MapClaims) string {
	claims := jwt.MapClaims{"sub": user, "aud": "rabbitmq", "scope": scopes, "exp": time.Now().Add(holds).Unix()}
	for name, value := range more {
		claims[name] = value
		if value == nil {
			delete(claims, name)
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	t := jwt.NewWithClaims(jwt.SigningMethodES256, claims)
	t.Header["kid"] = i.now
	text, err := t.SignedString(i.keys[i.now])
	if err != nil {
		i.t.Fatal(err)
	}
	return text
}

// trusted are the lines of a broker that takes this issuer's tokens.
func (i *issuer) trusted() string {
	return fmt.Sprintf(`auth_backends.1 = oauth2
auth_backends.2 = internal
auth_oauth2.resource_server_id = rabbitmq
auth_oauth2.issuer = %s/realm
auth_oauth2.https.cacertfile = %s
`, i.URL, i.signer.file("ca.pem"))
}

func bearer(token string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
}

const allScopes = "rabbitmq.configure:*/* rabbitmq.write:*/*/* rabbitmq.read:*/*/* rabbitmq.write:*/* rabbitmq.read:*/*"

// TestTokensLogIn over AMQP and HTTP; who rotates keys need not tell anybody.
func TestTokensLogIn(t *testing.T) {
	i := newIssuer(t)
	e := enter(t, i.trusted()+"auth_oauth2.preferred_username_claims.1 = user_name\nmanagement.disable_basic_auth = true\n")
	old := i.token("7", time.Hour, allScopes+" rabbitmq.tag:management", jwt.MapClaims{"user_name": "ann"})
	ch, err := e.mustDial("whoever", old, "/").Channel()
	if err != nil {
		t.Fatal(err)
	}
	if err := ch.PublishWithContext(t.Context(), "amq.topic", "k", false, false, amqp.Publishing{UserId: "ann"}); err != nil {
		t.Error(err)
	}
	if _, err := ch.QueueDeclare("q", false, false, false, false, nil); err != nil {
		t.Errorf("the user's name is that in the token: %v", err)
	}
	at := "http://" + e.address("http") + "/api/whoami"
	if status, body := e.get(http.DefaultClient, "GET", at, "", bearer(old)); status != 200 || !strings.Contains(body, `"name":"ann","tags":["management"]`) {
		t.Errorf("the API says %d %s", status, body)
	}
	if status, body := e.api("app", "app", "GET", "/whoami", ""); status != 401 || !strings.Contains(body, "basic auth disabled") {
		t.Errorf("a name and a password over HTTP: %d %s", status, body)
	}
	e.mustDial("app", "app", "/")
	i.rotate("second")
	e.mustDial("", i.token("ann", time.Hour, allScopes, nil), "/")
	if _, err := e.dial("", old, "/"); err == nil {
		t.Error("a token of a key that is withdrawn is taken")
	}
	for _, broken := range []string{`{"keys":[]}`, "<html>"} { // CVE-2026-67409: such an answer must not take the keys away
		i.breaks(broken)
		stranger := newIssuer(t).token("ann", time.Hour, allScopes, nil)
		if _, err := e.dial("", stranger, "/"); err == nil {
			t.Errorf("the issuer answers %s, and a token of somebody else's is taken", broken)
		}
		e.mustDial("", i.token("ann", time.Hour, allScopes, nil), "/")
	}
	if log := e.log.String(); strings.Contains(log, old) || strings.Contains(log, old[strings.LastIndexByte(old, '.'):]) {
		t.Error("the log shows a token")
	}
}

// TestTokensThatAreNotRight let nobody in: it is of the class "JWT", as is the next.
func TestTokensThatAreNotRight(t *testing.T) {
	i := newIssuer(t)
	e := enter(t, i.trusted())
	e.mustDial("", i.token("ann", 0, allScopes, jwt.MapClaims{"exp": float64(time.Now().Add(time.Hour).UnixMilli()) / 1000}), "/")
	e.mustDial("", i.token("ann", 0, allScopes, jwt.MapClaims{"aud": []string{"other", "rabbitmq"}, "exp": time.Now().Add(time.Hour).Unix()}), "/")
	good := i.token("ann", time.Hour, allScopes, nil)
	parts := strings.Split(good, ".")
	point, err := i.keys["first"].PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	signed := func(method jwt.SigningMethod, key any) string {
		token := jwt.NewWithClaims(method, jwt.MapClaims{"sub": "ann", "aud": "rabbitmq", "scope": allScopes, "exp": time.Now().Add(time.Hour).Unix()})
		token.Header["kid"] = "first"
		text, err := token.SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	for what, token := range map[string]string{
		"expired": i.token("ann", -time.Second, allScopes, nil), "for ever": i.token("ann", 0, allScopes, jwt.MapClaims{"exp": nil}),
		"expired, with a fraction": i.token("ann", 0, allScopes, jwt.MapClaims{"exp": float64(time.Now().Unix()) - 0.5}),
		"a text for a time":        i.token("ann", 0, allScopes, jwt.MapClaims{"exp": "tomorrow"}), "beyond time": i.token("ann", 0, allScopes, jwt.MapClaims{"exp": 1e300}),
		"not yet": i.token("ann", time.Hour, allScopes, jwt.MapClaims{"nbf": time.Now().Add(time.Hour).Unix()}), "for others": i.token("ann", time.Hour, allScopes, jwt.MapClaims{"aud": "other"}),
		"for nobody": i.token("ann", time.Hour, allScopes, jwt.MapClaims{"aud": nil}), "without a signature": parts[0] + "." + parts[1] + ".",
		"with another's": parts[0] + "." + parts[1] + "." + strings.Split(i.token("bob", time.Hour, "", nil), ".")[2],
		"alg none":       signed(jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType), "the public key as a secret": signed(jwt.SigningMethodHS256, point),
		"no token": "x", "too many dots": good + ".x",
	} {
		if _, err := e.dial("", token, "/"); err == nil {
			t.Errorf("a token that is %s is taken", what)
		}
	}
	if _, err := e.dial("", i.token("ann", time.Hour, "rabbitmq.read:other/*", nil), "/"); err == nil || !strings.Contains(err.Error(), "access to vhost") {
		t.Errorf("a token for another vhost: %v", err)
	}
}

// TestARenewedTokenHoldsAtOnce for publishers, consumers and tags; without one the connection ends when the token does.
func TestARenewedTokenHoldsAtOnce(t *testing.T) {
	i := newIssuer(t)
	e := enter(t, i.trusted())
	conn := e.mustDial("", i.token("ann", 4*time.Second, allScopes+" rabbitmq.tag:impersonator", nil), "/")
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	cancelled := ch.NotifyCancel(make(chan string, 2))
	for _, name := range []string{"kept", "lost"} {
		if _, err := ch.QueueDeclare(name, false, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
		if _, err := ch.Consume(name, name, false, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := ch.Publish("", "x", false, false, amqp.Publishing{UserId: "bob"}); err != nil {
		t.Fatal(err)
	}
	if err := conn.UpdateSecret(i.token("ann", time.Hour, "rabbitmq.read:*/kept rabbitmq.write:*/amq.default", nil), "renewed"); err != nil {
		t.Fatal(err)
	}
	select {
	case tag := <-cancelled:
		if tag != "lost" {
			t.Errorf("the consumer %s is cancelled", tag)
		}
	case <-time.After(5 * time.Second):
		t.Error("the consumer that the new token does not allow goes on")
	}
	refused := ch.NotifyClose(make(chan *amqp.Error, 1))
	if err := ch.Publish("", "x", false, false, amqp.Publishing{UserId: "bob"}); err != nil {
		t.Fatal(err)
	}
	if err := <-refused; err == nil || err.Code != amqp.PreconditionFailed {
		t.Errorf("the tag of the old token is gone: %v", err)
	}
	if ch, err = conn.Channel(); err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("new", false, false, false, false, nil); err == nil {
		t.Error("what only the old token allows is allowed")
	}
	short := e.mustDial("", i.token("ann", 4*time.Second, allScopes, nil), "/")
	select {
	case err := <-short.NotifyClose(make(chan *amqp.Error, 1)):
		if err == nil || err.Code != amqp.ConnectionForced || !strings.Contains(err.Reason, "credential expired") {
			t.Errorf("a token has expired: %v", err)
		}
	case <-time.After(10 * time.Second):
		t.Error("a token has expired, and its connection is open")
	}
	select {
	case err := <-closed:
		t.Errorf("the token was renewed, and the connection is closed: %v", err)
	default:
	}
	if err := conn.UpdateSecret(i.token("bob", time.Hour, allScopes, nil), "of another"); err == nil {
		t.Error("a connection goes over to another user")
	}
}

// TestScopesComeFromEverywhere that RabbitMQ looks: aliases, further claims, variables, details, several resource servers, opaque tokens.
func TestScopesComeFromEverywhere(t *testing.T) {
	i, second := newIssuer(t), newIssuer(t)
	e := enter(t, fmt.Sprintf(`auth_backends.1 = oauth2
auth_oauth2.resource_server_id = rabbitmq
auth_oauth2.resource_server_type = warren
auth_oauth2.additional_scopes_key = roles realm_access.roles https://shop.example/roles
auth_oauth2.scope_aliases.developer = rabbitmq.configure:*/dev-* rabbitmq.read:*/dev-*
auth_oauth2.scope_aliases.1.alias = api://Read.All
auth_oauth2.scope_aliases.1.scope = rabbitmq.configure:*/all
auth_oauth2.default_oauth_provider = one
auth_oauth2.oauth_providers.one.issuer = %s/realm
auth_oauth2.oauth_providers.one.https.cacertfile = %s
auth_oauth2.oauth_providers.one.introspection_client_id = warren
auth_oauth2.oauth_providers.one.introspection_client_secret = hidden
auth_oauth2.oauth_providers.two.jwks_uri = %s/keys
auth_oauth2.oauth_providers.two.https.cacertfile = %s
auth_oauth2.oauth_providers.two.algorithms.1 = ES256
auth_oauth2.resource_servers.2.id = staging
auth_oauth2.resource_servers.2.oauth_provider_id = two
auth_oauth2.resource_servers.2.scope_prefix = st:
auth_oauth2.resource_servers.2.scope_pattern_syntax = regexpr
`, i.URL, i.signer.file("ca.pem"), second.URL, second.signer.file("ca.pem")))
	i.opaque["opaque"] = jwt.MapClaims{"active": true, "sub": "ann", "aud": "rabbitmq", "scope": "rabbitmq.configure:*/opaque", "exp": time.Now().Add(time.Hour).Unix()}
	for _, c := range []struct{ what, token, may, mayNot string }{
		{"an alias", i.token("ann", time.Hour, "developer", nil), "dev-1", "ann"},
		{"an alias that is no word", i.token("ann", time.Hour, "api://Read.All", nil), "all", "ann"},
		{"a claim", i.token("ann", time.Hour, "", jwt.MapClaims{"roles": []string{"rabbitmq.configure:*/r"}}), "r", "ann"},
		{"a claim within a claim", i.token("ann", time.Hour, "", jwt.MapClaims{"realm_access": map[string]any{"roles": "rabbitmq.configure:*/a rabbitmq.configure:*/b"}}), "b", "c"},
		{"a claim with dots", i.token("ann", time.Hour, "", jwt.MapClaims{"https://shop.example/roles": "rabbitmq.configure:*/u"}), "u", "c"},
		{"by resource server", i.token("ann", time.Hour, "", jwt.MapClaims{"roles": map[string]any{"rabbitmq": []string{"configure:*/m"}}}), "m", "c"},
		{"a variable", i.token("ann", time.Hour, "rabbitmq.configure:{vhost}/{sub}-*", nil), "ann-1", "bob-1"},
		{"a variable that would widen it", i.token("*", time.Hour, "rabbitmq.configure:*/{sub}", nil), "*", "bob"},
		{"details", i.token("ann", time.Hour, "", jwt.MapClaims{"authorization_details": []any{
			map[string]any{"type": "warren", "actions": []string{"configure"}, "locations": []string{"cluster:rabbit*/queue:d-*"}},
			map[string]any{"type": "other", "actions": []string{"configure"}, "locations": []string{"cluster:rabbit*/queue:e"}},
		}}), "d-1", "e"},
		{"a requesting party", i.token("ann", time.Hour, "", jwt.MapClaims{"authorization": map[string]any{"permissions": []any{
			map[string]any{"rsname": "x", "scopes": []string{"rabbitmq.configure:*/party"}}}}}), "party", "c"},
		{"another resource server, with expressions", second.token("ann", time.Hour, "st:configure:.*/(a|b){2}", jwt.MapClaims{"aud": "staging"}), "ab", "abc"},
		{"an opaque token", "opaque", "opaque", "c"},
	} {
		for name, may := range map[string]bool{c.may: true, c.mayNot: false} {
			ch, err := e.mustDial("", c.token, "/").Channel()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := ch.QueueDeclare(name, false, true, false, false, nil); (err == nil) != may {
				t.Errorf("%s: the queue %s: %v", c.what, name, err)
			}
		}
	}
	if _, err := e.dial("", i.token("ann", time.Hour, allScopes, jwt.MapClaims{"aud": "staging"}), "/"); err == nil {
		t.Error("an issuer's token counts for a resource server of another")
	}
	if _, err := e.dial("", "another", "/"); err == nil {
		t.Error("an opaque token that nobody knows is taken")
	}
}

// TestKeysInFiles check tokens without anybody being asked; an issuer that is away lets nobody in, in time.
func TestKeysInFiles(t *testing.T) {
	i := newIssuer(t)
	private := i.signer.sign("token", &x509.Certificate{})
	i.keys, i.now = map[string]*ecdsa.PrivateKey{"": private.PrivateKey.(*ecdsa.PrivateKey)}, ""
	e := enter(t, "auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = rabbitmq\nauth_oauth2.signing_keys.k = "+i.signer.file("token.pem")+"\nauth_oauth2.verify_aud = false\nauth_oauth2.require_exp = false")
	i.now = "k"
	i.keys["k"] = i.keys[""]
	e.mustDial("", i.token("ann", 0, allScopes, jwt.MapClaims{"exp": nil, "aud": nil}), "/")
	e = enter(t, i.trusted()+"handshake_timeout = 3000")
	i.Close()
	began := time.Now()
	if _, err := e.dial("", i.token("ann", time.Hour, allScopes, nil), "/"); err == nil {
		t.Error("the issuer is away, and its token is taken")
	}
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("it takes %v", took)
	}
	e.logs("could not be checked", "oauth2")
	e.mustDial("app", "app", "/")
}
