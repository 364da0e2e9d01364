package settings

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/sha1" //nolint:gosec // RabbitMQ's values may be made with it
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/warrenmq/warren/broker/plaintext"
)

// encrypted is the prefix of a value from "rabbitmqctl encrypt_conf_value".
const encrypted = "encrypted:"

// The settings of the decoder.
const (
	decoderPassphrase = "config_entry_decoder.passphrase"
	decoderFile       = "config_entry_decoder.passphrase.file"
	decoderCipher     = "config_entry_decoder.cipher"
	decoderHash       = "config_entry_decoder.hash"
	decoderIterations = "config_entry_decoder.iterations"
)

// keySizes are the ciphers' key sizes in bytes.
var keySizes = map[string]int{"aes_128_cbc": 16, "aes_192_cbc": 24, "aes_256_cbc": 32}

var keyHashes = map[string]func() hash.Hash{"sha": sha1.New, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New}

// defaultEncryptions are RabbitMQ's defaults: the current ones, then those of its early versions.
var defaultEncryptions = []Encryption{{"aes_128_cbc", "sha256", 1}, {"aes_256_cbc", "sha512", 1000}}

func (e Encryption) block(passphrase string, salt []byte) (cipher.Block, error) {
	key, err := pbkdf2.Key(keyHashes[e.Hash], passphrase, salt, e.Iterations, keySizes[e.Cipher])
	if err != nil {
		return nil, err
	}
	return aes.NewCipher(key)
}

// decipher replaces every encrypted value with its plain text, whatever its source.
func (l *loading) decipher() error {
	passphrase := ""
	for _, key := range slices.Sorted(maps.Keys(l.values.set)) {
		value := l.values.set[key]
		text, is := strings.CutPrefix(value.Text, encrypted)
		if !is {
			continue
		}
		err := error(nil)
		if passphrase == "" {
			passphrase, err = l.passphrase()
		}
		if err == nil {
			text, err = l.decrypt(text, passphrase)
		}
		switch {
		case err != nil && l.partial:
			delete(l.values.set, key)
			continue
		case err != nil:
			return &ParseError{value.Where, key + " is encrypted, and " + err.Error()}
		}
		value.Text, value.hidden = text, true
		if err := value.Setting.check(text); err != nil {
			return &ParseError{value.Where, fmt.Sprintf("%s: the encrypted value %s", key, err)}
		}
		l.values.set[key] = value
	}
	return nil
}

// passphrase returns the passphrase for encrypted values.
func (l *loading) passphrase() (string, error) {
	v := l.values
	text := v.Text(decoderPassphrase)
	switch {
	case text == "prompt" && l.prompt == nil:
		return "", errors.New("nobody can be asked for the passphrase here")
	case text == "prompt":
		return l.prompt()
	case text != "":
		return text, nil
	case v.Text(decoderFile) == "":
		return "", fmt.Errorf("there is no passphrase: %s = FILE says where it is, or the variable WARREN_CONFIG_ENTRY_DECODER_PASSPHRASE has it (advanced.config is not read)", decoderFile)
	}
	data, err := os.ReadFile(v.Text(decoderFile))
	if err != nil {
		return "", fmt.Errorf("its passphrase cannot be read: %w", err)
	}
	text, _, _ = strings.Cut(string(plaintext.Of(data)), "\n")
	if text = strings.TrimSuffix(text, "\r"); text == "" {
		return "", fmt.Errorf("there is no passphrase in the first line of %s", v.Text(decoderFile))
	}
	return text, nil
}

// decrypt decrypts a value with the configured parameters, or RabbitMQ's defaults.
func (l *loading) decrypt(text, passphrase string) (string, error) {
	said := Encryption{Cipher: l.said(decoderCipher), Hash: l.said(decoderHash), Iterations: l.values.Int(decoderIterations)}
	plain, err := said.Decrypt(text, passphrase)
	if errors.Is(err, errNotOpened) {
		err = fmt.Errorf("%w; if it was made with --cipher, --hash or --iterations, say the same in %s, %s and %s", err, decoderCipher, decoderHash, decoderIterations)
	}
	return plain, err
}

func (l *loading) said(key string) string {
	if l.values.Said(key) {
		return l.values.Text(key)
	}
	return ""
}

var errNotOpened = errors.New("the passphrase does not open it")

// open decrypts data, which is salt, initialisation vector and blocks. The last plain byte is the length of the padding.
func (e Encryption) open(data []byte, passphrase string) ([]byte, bool) {
	salt, vector, text := data[:aes.BlockSize], data[aes.BlockSize:2*aes.BlockSize], slices.Clone(data[2*aes.BlockSize:])
	block, err := e.block(passphrase, salt)
	if err != nil {
		return nil, false
	}
	cipher.NewCBCDecrypter(block, vector).CryptBlocks(text, text)
	fill := int(text[len(text)-1])
	if fill == 0 || fill > aes.BlockSize {
		return nil, false
	}
	return text[:len(text)-fill], true
}

// plainText reads a binary, a string or an atom in Erlang's external term format.
func plainText(term []byte) (string, bool) {
	const (
		version    = 131
		tagBinary  = 109
		tagString  = 107
		tagNil     = 106
		tagAtom    = 100
		tagUTF8    = 118
		tagSmall   = 119
		headBinary = 6
		headString = 4
		headSmall  = 3
	)
	if len(term) < 2 || term[0] != version {
		return "", false
	}
	head, size := 0, 0
	switch tag := term[1]; {
	case tag == tagNil:
		return "", len(term) == 2
	case tag == tagBinary && len(term) >= headBinary:
		head, size = headBinary, int(binary.BigEndian.Uint32(term[2:]))
	case (tag == tagString || tag == tagAtom || tag == tagUTF8) && len(term) >= headString:
		head, size = headString, int(binary.BigEndian.Uint16(term[2:]))
	case tag == tagSmall && len(term) >= headSmall:
		head, size = headSmall, int(term[2])
	default:
		return "", false
	}
	return string(term[head:]), len(term) == head+size
}
