package tokens

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"

	"github.com/warrenmq/warren/broker/auth"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// issuersOf returns an issuer for each form in which it may be given a key, which has the id 1.
func issuersOf(t *testing.T, key crypto.Signer) map[string]*Issuer {
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	issuers := map[string]*Issuer{}
	for form, der := range map[string][]byte{
		"PUBLIC KEY":  must(x509.MarshalPKIXPublicKey(key.Public())),
		"PRIVATE KEY": must(x509.MarshalPKCS8PrivateKey(key)),
		"CERTIFICATE": must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)),
	} {
		file := filepath.Join(t.TempDir(), "key.pem")
		if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: form, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		issuers[form] = must(NewIssuer(IssuerConfig{}, map[string]string{"1": file}))
	}
	set := jwkset.NewSet(must(jwkset.NewJWKFromKey(key.Public(), jwkset.JWKOptions{Metadata: jwkset.JWKMetadataOptions{KID: "1"}})))
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(set) }))
	t.Cleanup(keys.Close)
	issuers["key set"] = must(NewIssuer(IssuerConfig{Keys: keys.URL}, nil))
	return issuers
}

// TestEveryTypeOfKeyInEveryForm admits its own tokens. It refuses those of another key, and those whose shared secret is the public key.
func TestEveryTypeOfKeyInEveryForm(t *testing.T) {
	onCurve := func(c elliptic.Curve) func() crypto.Signer {
		return func() crypto.Signer { return must(ecdsa.GenerateKey(c, rand.Reader)) }
	}
	rsaKey := func() crypto.Signer { return newSigner(t).key }
	edKey := func() crypto.Signer { _, key, _ := ed25519.GenerateKey(nil); return key }
	for algorithm, newKey := range map[string]func() crypto.Signer{
		"RS256": rsaKey, "PS384": rsaKey, "EdDSA": edKey, "Ed25519": edKey,
		"ES256": onCurve(elliptic.P256()), "ES384": onCurve(elliptic.P384()), "ES512": onCurve(elliptic.P521()),
	} {
		key, other := newKey(), newKey()
		public := must(x509.MarshalPKIXPublicKey(key.Public()))
		if raw, is := key.Public().(ed25519.PublicKey); is {
			public = raw
		}
		for form, i := range issuersOf(t, key) {
			check := func(algorithm string, key any) error {
				token := jwt.New(jwt.GetSigningMethod(algorithm))
				token.Header["kid"] = "1"
				_, err := i.verify(t.Context(), must(token.SignedString(key)))
				return err
			}
			own, strange, forged := check(algorithm, key), check(algorithm, other), check("HS256", public)
			if own != nil || !errors.Is(strange, auth.ErrRefused) || !errors.Is(forged, auth.ErrRefused) {
				t.Errorf("%s as %s: its own token: %v; another key's: %v; with the public key as a secret: %v", algorithm, form, own, strange, forged)
			}
		}
	}
}
