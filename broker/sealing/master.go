package sealing

import (
	"bytes"
	"context"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/plaintext"
)

// Master is a Service whose keys are in this process, read from a file or a command's output. The first key wraps; the others only unwrap.
type Master struct {
	name string
	read func(context.Context) ([]byte, error)
	keys atomic.Pointer[[]masterKey]
}

type masterKey struct {
	name string // identifies the key in VHostKey.By
	aead cipher.AEAD
}

// NewMaster reads the keys. name describes their source.
func NewMaster(ctx context.Context, name string, read func(context.Context) ([]byte, error)) (*Master, error) {
	m := &Master{name: name, read: read}
	return m, m.Reload(ctx)
}

// Reload reads the keys again. On failure the previous keys stay in use.
func (m *Master) Reload(ctx context.Context) error {
	text, err := m.read(ctx)
	if err != nil {
		return fmt.Errorf("the master key in %s cannot be read: %w", m.name, err)
	}
	keys, err := parseMaster(text)
	if err != nil {
		return fmt.Errorf("the master key in %s is none: %w", m.name, err)
	}
	m.keys.Store(&keys)
	return nil
}

var errMaster = errors.New("a key is 32 random octets, as they are or in Base64; several are in Base64, a line each, the newest first")

// parseMaster parses a raw 32-byte key, or lines of Base64.
func parseMaster(text []byte) (keys []masterKey, err error) {
	list := [][]byte{text}
	if len(text) != keySize {
		list = bytes.Fields(plaintext.Of(text))
		for i, line := range list {
			if list[i], err = base64.StdEncoding.DecodeString(string(line)); err != nil {
				return nil, errMaster
			}
		}
	}
	for _, key := range list {
		if len(key) != keySize || bytes.Equal(key, make([]byte, keySize)) {
			return nil, errMaster
		}
		name, err := hkdf.Key(sha256.New, key, nil, "warren master name", 8)
		if err != nil {
			return nil, err
		}
		wrapping, err := hkdf.Key(sha256.New, key, nil, "warren master key", keySize)
		if err != nil {
			return nil, err
		}
		aead, err := newAEAD(wrapping)
		if err != nil {
			return nil, err
		}
		keys = append(keys, masterKey{hex.EncodeToString(name), aead})
	}
	if len(keys) == 0 {
		return nil, errMaster
	}
	return keys, nil
}

func (m *Master) first() masterKey { return (*m.keys.Load())[0] }

// Name implements Service.
func (m *Master) Name() string { return m.name }

// Newest implements Service.
func (m *Master) Newest(context.Context, string) (string, error) {
	return m.first().name, nil
}

// Lasts implements Service: the master key is in this process.
func (m *Master) Lasts() time.Duration { return 0 }

// Delete implements Service. It does nothing, since all vhosts share the master key.
func (m *Master) Delete(context.Context, string) error { return nil }

// Wrap implements Service.
func (m *Master) Wrap(_ context.Context, vhost, _ string, key []byte) (wrapped, by string, err error) {
	master := m.first()
	nonce := make([]byte, master.aead.NonceSize())
	rand.Read(nonce)
	return base64.StdEncoding.EncodeToString(master.aead.Seal(nonce, nonce, key, []byte(vhost))), master.name, nil
}

// Unwrap implements Service.
func (m *Master) Unwrap(_ context.Context, vhost, wrapped, by string) ([]byte, error) {
	for _, master := range *m.keys.Load() {
		if master.name != by {
			continue
		}
		data, err := base64.StdEncoding.DecodeString(wrapped)
		if err != nil || len(data) < master.aead.NonceSize() {
			return nil, fmt.Errorf("%w: the wrapped key is damaged", ErrChanged)
		}
		at := master.aead.NonceSize()
		key, err := master.aead.Open(nil, data[:at], data[at:], []byte(vhost))
		if err != nil {
			return nil, fmt.Errorf("%w: the wrapped key is damaged, or another vhost's", ErrChanged)
		}
		return key, nil
	}
	return nil, fmt.Errorf("%w: it was wrapped with %s, and %s has %s", ErrLost, by, m.name, m.names())
}

func (m *Master) names() string {
	var names []string
	for _, master := range *m.keys.Load() {
		names = append(names, master.name)
	}
	return strings.Join(names, ", ")
}
