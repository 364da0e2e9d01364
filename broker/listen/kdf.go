package listen

import (
	"crypto/pbkdf2"
	"crypto/sha1" //nolint:gosec // the default of PKCS #5, within an HMAC
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"hash"
	"sync"

	"github.com/youmark/pkcs8"
)

// registerPBKDF2 replaces the library's PBKDF2, which knows only SHA-1 and SHA-256, and not the key length that Java writes.
var registerPBKDF2 = sync.OnceFunc(func() {
	pkcs8.RegisterKDF(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}, func() pkcs8.KDFParameters { return new(pbkdf2Parameters) })
})

// pbkdf2Hashes are the hashes of RFC 8018, appendix B.1, by the identifiers of their HMACs.
var pbkdf2Hashes = map[string]func() hash.Hash{
	"":                    sha1.New,
	"1.2.840.113549.2.7":  sha1.New,
	"1.2.840.113549.2.8":  sha256.New224,
	"1.2.840.113549.2.9":  sha256.New,
	"1.2.840.113549.2.10": sha512.New384,
	"1.2.840.113549.2.11": sha512.New,
	"1.2.840.113549.2.12": sha512.New512_224,
	"1.2.840.113549.2.13": sha512.New512_256,
}

// pbkdf2Parameters is the ASN.1 sequence of RFC 8018, appendix A.2.
type pbkdf2Parameters struct {
	Salt       []byte
	Iterations int
	KeyLength  int                      `asn1:"optional"`
	HMAC       pkix.AlgorithmIdentifier `asn1:"optional"`
}

// DeriveKey implements pkcs8.KDFParameters.
func (p *pbkdf2Parameters) DeriveKey(password []byte, size int) ([]byte, error) {
	newHash, known := pbkdf2Hashes[p.HMAC.Algorithm.String()]
	if !known {
		return nil, fmt.Errorf("unsupported HMAC %s", p.HMAC.Algorithm)
	}
	return pbkdf2.Key(newHash, string(password), p.Salt, p.Iterations, size)
}
