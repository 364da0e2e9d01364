package tokens

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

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
