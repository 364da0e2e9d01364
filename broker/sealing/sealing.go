// Package sealing owns the keys of encrypted vhosts, and what is done with them: messages are sealed before they leave the memory of whoever
// publishes them, and opened when they are delivered. docs/design/022-encryption.md says why it is done like this.
//
//  1. NewKey makes a key for a vhost. What the metadata have of it is wrapped by the Service, which alone can unwrap it.
//  2. Keys.VHost gives the keys of a vhost, unwrapped, or says why they cannot be had. A vhost that is not encrypted has none.
//  3. A Sealer seals the records of one who publishes. Each has its own stretch of numbers, so that none comes twice.
//  4. An Opener opens records for one who reads, and refuses what was changed, or was meant for another queue.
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
	// Name says where the master key is, for errors.
	Name() string
	// Wrap wraps a key of a vhost. by names what it was wrapped with, and like what other keys of the vhost were; "" if it is the first.
	Wrap(ctx context.Context, vhost, like string, key []byte) (wrapped, by string, err error)
	// Unwrap returns the key back. The error is ErrLost if the service answers, and does not have what it was wrapped with.
	Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error)
	// Newest names what a key would be wrapped with now. What was wrapped with something else is to be wrapped anew.
	Newest(ctx context.Context, like string) (by string, err error)
	// Lasts is how long a key may be used that was unwrapped once, when the service does not answer any more. 0: for ever.
	Lasts() time.Duration
	// Delete deletes what the keys of a vhost were wrapped with, if those of no other were: nobody unwraps them any more.
	Delete(ctx context.Context, by string) error
}

var (
	// ErrNone is returned where a key is needed, and nobody has said where the master key is.
	ErrNone = errors.New("there is no master key: encryption.key_file, encryption.key_command or encryption.transit.url says where it is")
	// ErrLost is returned, wrapped, for a key that no master key unwraps.
	ErrLost = errors.New("the master key that it needs is not there")
)

const keySize = 32

// NewKey makes a key for a vhost beside those that it has. Its number is hardly another's. A vhost opens only with all its keys, so one that
// has some gets another only from a service that unwraps them all.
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

// Rewrap wraps those keys of a vhost anew that were not wrapped with what is the newest. It gives nil if there are none.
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

// wrapKey wraps a key of a vhost. Unless it is the first, messages depend on the answer, so the service has to show that it gives the key back.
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

// unwrapKey unwraps a key of a vhost, and refuses an answer that is none.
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
