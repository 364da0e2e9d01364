package tokens

import (
	"crypto"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/MicahParks/jwkset"
	"github.com/golang-jwt/jwt/v5"

	"github.com/warrenmq/warren/store/pemfile"
)

// signingKey is a public key with which an issuer's tokens are checked.
type signingKey struct {
	id        string
	algorithm string // "": any that fits the key
	public    crypto.PublicKey
}

var errNoKey = errors.New("key not found")

// namedCurve is EdDSA under the name of its curve (RFC 9864).
type namedCurve struct{ jwt.SigningMethod }

// Alg implements jwt.SigningMethod.
func (namedCurve) Alg() string { return jwkset.AlgEd25519.String() }

func init() {
	method := namedCurve{jwt.SigningMethodEdDSA}
	jwt.RegisterSigningMethod(method.Alg(), func() jwt.SigningMethod { return method })
}

// oneName returns the same name for an algorithm that has two.
func oneName(algorithm string) string {
	if algorithm == jwt.SigningMethodEdDSA.Alg() {
		return namedCurve{}.Alg()
	}
	return algorithm
}

// findKeys returns the keys for an algorithm that have an id, which several may share (RFC 7517, 4.5). "" is any id.
func findKeys(from []signingKey, id, algorithm string) (found jwt.VerificationKeySet, err error) {
	for _, key := range from {
		if (id == "" || key.id == id) && (key.algorithm == "" || oneName(key.algorithm) == oneName(algorithm)) {
			found.Keys = append(found.Keys, key.public)
		}
	}
	if found.Keys == nil {
		err = fmt.Errorf("%w: the issuer has none with the kid %q for the alg %s", errNoKey, id, algorithm)
	}
	return found, err
}

// readKey reads a public key, a private key or a certificate from a PEM file.
func readKey(file, id string) (signingKey, error) {
	text, err := pemfile.Read(file)
	if err != nil {
		return signingKey{}, err
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return signingKey{}, errors.New("it holds nothing in PEM")
	}
	key, err := decodeKey(block)
	if err != nil {
		return signingKey{}, err
	}
	if private, is := key.(crypto.Signer); is {
		key = private.Public()
	}
	_, err = jwkset.NewJWKFromKey(key, jwkset.JWKOptions{}) // refuses types that tokens are not signed with
	return signingKey{id: id, public: key}, err
}

func decodeKey(block *pem.Block) (any, error) {
	if block.Type == "CERTIFICATE" {
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		return certificate.PublicKey, nil
	}
	key, err := jwkset.LoadX509KeyInfer(block)
	if err != nil {
		return nil, errors.New("it holds no key")
	}
	return key, nil
}

// parseKey reads a key of a key set. Only its numbers, id and algorithm count: issuers write the other fields in ways of their own.
// A shared secret is an error, since anybody can fetch it.
func parseKey(raw json.RawMessage) (signingKey, error) {
	var k struct{ KTY, KID, ALG, CRV, N, E, X, Y string }
	if err := json.Unmarshal(raw, &k); err != nil {
		return signingKey{}, err
	}
	switch k.ALG {
	case "SHA256withRSA": // older versions of UAA
		k.ALG = "RS256"
	case k.KTY: // it names no algorithm
		k.ALG = ""
	}
	numbers := jwkset.JWKMarshal{KTY: jwkset.Kty(k.KTY), CRV: jwkset.Crv(k.CRV), N: k.N, E: k.E, X: k.X, Y: k.Y}
	key, err := jwkset.NewJWKFromMarshal(numbers, jwkset.JWKReadOptions{})
	return signingKey{id: k.KID, algorithm: k.ALG, public: key.Key()}, err
}
