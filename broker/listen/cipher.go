package listen

import (
	"errors"
	"sync"

	"github.com/youmark/pkcs8"
)

var errKeyDamaged = errors.New("the encrypted private key is damaged: its IV or its ciphertext has a wrong length")

// registerCiphers replaces all ciphers of the library, which panic on wrong lengths. It runs them all in CBC mode, whatever their names.
var registerCiphers = sync.OnceFunc(func() {
	for _, c := range []pkcs8.Cipher{
		pkcs8.AES128CBC, pkcs8.AES192CBC, pkcs8.AES256CBC, pkcs8.AES128GCM, pkcs8.AES192GCM, pkcs8.AES256GCM, pkcs8.TripleDESCBC,
	} {
		pkcs8.RegisterCipher(c.OID(), func() pkcs8.Cipher { return checkedCipher{c} })
	}
})

// checkedCipher is a cipher whose IV is one block, and whose ciphertext is whole blocks.
type checkedCipher struct{ pkcs8.Cipher }

// Decrypt implements pkcs8.Cipher.
func (c checkedCipher) Decrypt(key, iv, ciphertext []byte) ([]byte, error) {
	if len(iv) != c.IVSize() || len(ciphertext)%c.IVSize() != 0 {
		return nil, errKeyDamaged
	}
	return c.Cipher.Decrypt(key, iv, ciphertext)
}
