package settings

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Encryption specifies how values are encrypted, with RabbitMQ's names. Unset fields take RabbitMQ's defaults.
type Encryption struct {
	Cipher, Hash string
	Iterations   int
}

// Ciphers returns the valid values of Encryption.Cipher.
func Ciphers() []string { return slices.Sorted(maps.Keys(keySizes)) }

// Hashes returns the valid values of Encryption.Hash.
func Hashes() []string { return slices.Sorted(maps.Keys(keyHashes)) }

// over returns m overridden by the fields set in e, and validates the result.
func (e Encryption) over(m Encryption) (Encryption, error) {
	m = Encryption{cmp.Or(e.Cipher, m.Cipher), cmp.Or(e.Hash, m.Hash), cmp.Or(e.Iterations, m.Iterations)}
	switch {
	case keySizes[m.Cipher] == 0:
		return m, fmt.Errorf("there is no cipher %q; there are %s", m.Cipher, strings.Join(Ciphers(), ", "))
	case keyHashes[m.Hash] == nil:
		return m, fmt.Errorf("there is no hash %q; there are %s", m.Hash, strings.Join(Hashes(), ", "))
	case m.Iterations < 1:
		return m, fmt.Errorf("%d iterations are too few", m.Iterations)
	}
	return m, nil
}

// Encrypt returns the text that follows "encrypted:" in a file.
func (e Encryption) Encrypt(value, passphrase string) (string, error) {
	m, err := e.over(defaultEncryptions[0])
	if err != nil {
		return "", err
	}
	const version, binaryTag = 131, 109 // of Erlang's external term format
	text := append(binary.BigEndian.AppendUint32([]byte{version, binaryTag}, uint32(len(value))), value...)
	fill := aes.BlockSize - len(text)%aes.BlockSize
	text = append(text, bytes.Repeat([]byte{byte(fill)}, fill)...)
	data := make([]byte, 2*aes.BlockSize, 2*aes.BlockSize+len(text))
	_, _ = rand.Read(data) // it never fails
	block, err := m.block(passphrase, data[:aes.BlockSize])
	if err != nil {
		return "", err
	}
	cipher.NewCBCEncrypter(block, data[aes.BlockSize:]).CryptBlocks(text, text)
	return base64.StdEncoding.EncodeToString(append(data, text...)), nil
}

// Decrypt decrypts the text that follows "encrypted:" in a file.
func (e Encryption) Decrypt(text, passphrase string) (string, error) {
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(data) < 3*aes.BlockSize || len(data)%aes.BlockSize != 0 {
		return "", errors.New("is damaged: what follows encrypted: is not what rabbitmqctl encrypt_conf_value prints")
	}
	for _, m := range defaultEncryptions {
		if m, err = e.over(m); err != nil {
			return "", err
		}
		if term, ok := m.open(data, passphrase); ok {
			if plain, ok := plainText(term); ok {
				return plain, nil
			}
		}
	}
	return "", errNotOpened
}
