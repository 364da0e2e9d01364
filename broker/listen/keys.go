package listen

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/youmark/pkcs8"

	"github.com/warrenmq/warren/store/pemfile"
)

// Errors for password-protected private keys.
var (
	errEncrypted = errors.New("the private key is encrypted, and its password is not said")
	errPassword  = errors.New("the password does not open the private key")
)

// Load reads the certificate and its key, decrypting the key with password if necessary.
func (p Pair) Load(password string) (tls.Certificate, error) {
	return pemfile.Pair(p.Cert, p.Key, func(key []byte) ([]byte, error) { return openKey(key, password) })
}

// openKey returns PEM text with its private keys decrypted.
func openKey(text []byte, password string) (opened []byte, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block, err = openBlock(block, password); err != nil {
			return nil, err
		}
		opened = append(opened, pem.EncodeToMemory(block)...)
	}
	return opened, nil
}

// openBlock decrypts a key. PKCS #8 marks encryption in the block type, the legacy format in a header.
func openBlock(block *pem.Block, password string) (*pem.Block, error) {
	modern, older := block.Type == "ENCRYPTED PRIVATE KEY", block.Headers["DEK-Info"] != ""
	switch {
	case !modern && !older:
		return block, nil
	case password == "":
		return nil, errEncrypted
	case older:
		der, err := x509.DecryptPEMBlock(block, []byte(password)) //nolint:staticcheck // whoever has such a key has it: the file is trusted, and its cipher hides it from others only
		if err != nil {
			return nil, errPassword
		}
		return &pem.Block{Type: block.Type, Bytes: der}, nil
	}
	registerPBKDF2()
	registerCiphers()
	key, _, err := pkcs8.ParsePrivateKey(block.Bytes, []byte(password))
	switch {
	case errors.Is(err, errKeyDamaged):
		return nil, err
	case err != nil && strings.Contains(err.Error(), "supported"): // the library's errors have no types
		return nil, fmt.Errorf("the private key's encryption is not supported (%w): convert it with openssl pkcs8 -topk8 -v2 aes256", err)
	case err != nil:
		return nil, fmt.Errorf("%w (%w)", errPassword, err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return &pem.Block{Type: "PRIVATE KEY", Bytes: der}, err
}
