// Package sealing manages the keys of encrypted vhosts and the encryption itself: messages are sealed before they leave the memory of the
// publishing session, and opened on delivery. docs/design/022-encryption.md gives the reasons.
//
//  1. NewKey creates a key for a vhost. The metadata store it wrapped by the Service, which alone can unwrap it.
//  2. Keys.VHost returns the unwrapped keys of a vhost, or the reason why they are unavailable. An unencrypted vhost has none.
//  3. A Sealer seals the records of one publisher. Each has its own range of nonces, so that none is used twice.
//  4. An Opener opens records for one reader, and rejects those that were altered or meant for another queue.
//  5. Keys.Watch keeps the vhosts open, and closes those whose key the Service has not confirmed for too long.
package sealing

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// Service keeps the master key, and wraps the keys of vhosts with it. It is safe for concurrent use.
type Service interface {
	// Name describes where the master key is, for error messages.
	Name() string
	// Wrap wraps a key of a vhost. by names the master key used; like names the one used for the vhost's other keys, "" for the first key.
	Wrap(ctx context.Context, vhost, like string, key []byte) (wrapped, by string, err error)
	// Unwrap returns the plain key. The error is ErrLost if the service answers but does not have the master key.
	Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error)
	// Newest names the master key that Wrap would currently use. Keys wrapped with another should be rewrapped.
	Newest(ctx context.Context, like string) (by string, err error)
	// Lasts is how long an unwrapped key may be used while the service does not answer. 0: for ever.
	Lasts() time.Duration
	// Delete deletes a vhost's master key, unless other vhosts share it. The vhost's keys can then never be unwrapped again.
	Delete(ctx context.Context, by string) error
}

var (
	// ErrNone is returned when a key is needed but no master key is configured.
	ErrNone = errors.New("there is no master key: encryption.key_file, encryption.key_command or encryption.transit.url says where it is")
	// ErrLost is returned, wrapped, for a key that no master key unwraps.
	ErrLost = errors.New("the master key that it needs is not there")
)

const keySize = 32

// NewKey creates a key for a vhost in addition to those it has. Its number is random, so a collision is unlikely. A vhost opens only with
// all its keys, so the service must be able to unwrap all existing ones.
func NewKey(ctx context.Context, s Service, vhost string, has []topology.VHostKey) (topology.VHostKey, error) {
	if s == nil {
		return topology.VHostKey{}, ErrNone
	}
	random := make([]byte, keySize+4)
	rand.Read(random)
	like := ""
	for _, k := range has {
		if _, err := unwrapKey(ctx, s, vhost, k); err != nil {
			return topology.VHostKey{}, err
		}
		like = k.By
	}
	return wrapKey(ctx, s, vhost, like, binary.LittleEndian.Uint32(random[keySize:]), random[:keySize])
}

// Rewrap rewraps those keys of a vhost that are not wrapped with the newest master key. It returns nil if there are none.
func Rewrap(ctx context.Context, s Service, vhost string, keys []topology.VHostKey) ([]topology.VHostKey, error) {
	newest, err := s.Newest(ctx, keys[len(keys)-1].By)
	if err != nil {
		return nil, err
	}
	var renewed []topology.VHostKey
	for i, k := range keys {
		if k.By == newest {
			continue
		}
		key, err := unwrapKey(ctx, s, vhost, k)
		if err != nil {
			return nil, err
		}
		if renewed == nil {
			renewed = slices.Clone(keys)
		}
		if renewed[i], err = wrapKey(ctx, s, vhost, newest, k.Number, key); err != nil {
			return nil, err
		}
	}
	return renewed, nil
}

// wrapKey wraps a key of a vhost. Unless it is the first key, messages depend on the result, so it is verified by unwrapping.
func wrapKey(ctx context.Context, s Service, vhost, like string, number uint32, key []byte) (k topology.VHostKey, err error) {
	k.Number = number
	if k.Wrapped, k.By, err = s.Wrap(ctx, vhost, like, key); err != nil {
		return k, fmt.Errorf("a key for vhost %q cannot be wrapped: %w", vhost, err)
	}
	if like == "" {
		return k, nil
	}
	back, err := unwrapKey(ctx, s, vhost, k)
	if err == nil && !bytes.Equal(back, key) {
		err = fmt.Errorf("%s gives back another key than it has wrapped", s.Name())
	}
	return k, err
}

// unwrapKey unwraps a key of a vhost and checks its length.
func unwrapKey(ctx context.Context, s Service, vhost string, k topology.VHostKey) ([]byte, error) {
	key, err := s.Unwrap(ctx, vhost, k.Wrapped, k.By)
	if err == nil && len(key) != keySize {
		err = fmt.Errorf("%s gives a key of %d octets", s.Name(), len(key))
	}
	if err != nil {
		return nil, fmt.Errorf("its key cannot be unwrapped: %w", err)
	}
	return key, nil
}
