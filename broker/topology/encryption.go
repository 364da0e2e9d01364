package topology

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/warrenmq/warren/protocol"
)

// Encryption is what an Editor needs for encrypted vhosts.
type Encryption struct {
	// NewKey creates a key for a vhost in addition to those it has. nil: keys cannot be created.
	NewKey func(ctx context.Context, vhost string, has []VHostKey) (VHostKey, error)
	// Deleted is called for a deleted encrypted vhost once the deletion is crash-safe. It may be nil.
	Deleted func(*VHost)
	// Always makes encryption the default for new vhosts.
	Always bool
}

// firstKeys returns the initial keys of a new vhost: none if it is not to be encrypted.
func (e *Editor) firstKeys(ctx context.Context, name string, change func(*VHostRecord)) ([]VHostKey, error) {
	var wish VHostRecord
	if change != nil {
		change(&wish)
	}
	if !e.encrypts(&wish) {
		return nil, nil
	}
	if e.Encryption.NewKey == nil {
		return nil, protocol.PreconditionFailed("vhost '%s' cannot be encrypted: there is no master key", name)
	}
	key, err := e.Encryption.NewKey(ctx, name, nil)
	if err != nil {
		return nil, protocol.PreconditionFailed("vhost '%s' cannot be encrypted: %v", name, err)
	}
	return []VHostKey{key}, nil
}

func (e *Editor) encrypts(wish *VHostRecord) bool {
	if wish.Encrypt == nil {
		return e.Encryption.Always
	}
	return *wish.Encrypt
}

// checkEncryption rejects turning encryption on or off for an existing vhost: its queues would hold a mix of sealed and plain messages.
func (r *VHostRecord) checkEncryption(name string, created bool) *protocol.Error {
	if created || r.Encrypt == nil || *r.Encrypt == r.Encrypted() {
		return nil
	}
	if r.Encrypted() {
		return protocol.PreconditionFailed("vhost '%s' is encrypted, and stays so: move its messages to another", name)
	}
	return protocol.PreconditionFailed("vhost '%s' was made without encryption: make another with it, and move the messages there", name)
}

// RenewVHostKey adds a new key to an encrypted vhost. New messages are sealed with it; existing ones keep their key.
func (e *Editor) RenewVHostKey(ctx context.Context, name string) error {
	v := e.Catalog().VHost(name)
	switch {
	case v == nil:
		return ErrNoVHost
	case !v.Encrypted():
		return protocol.PreconditionFailed("vhost '%s' is not encrypted", name)
	}
	key, err := e.Encryption.NewKey(ctx, name, v.Keys)
	if err != nil {
		return protocol.PreconditionFailed("vhost '%s' gets no new key: %v", name, err)
	}
	same := false
	err = e.ReplaceVHostKeys(ctx, name, func(keys []VHostKey) []VHostKey {
		added := slices.ContainsFunc(keys, func(k VHostKey) bool { return k.Number == key.Number }) // by an attempt whose answer was lost
		if same = len(keys) > 0 && keys[0].Number == v.Keys[0].Number; same && !added {
			return append(keys, key)
		}
		return keys
	})
	if err == nil && !same {
		return protocol.PreconditionFailed("vhost '%s' was deleted and made again a moment ago", name)
	}
	return err
}

// ReplaceVHostKeys replaces a vhost's keys with the result of change.
func (e *Editor) ReplaceVHostKeys(ctx context.Context, name string, change func([]VHostKey) []VHostKey) error {
	return e.changeVHost(ctx, name, func(r *VHostRecord) { r.Keys = change(r.Keys) })
}

// Restored returns the value that a pair must have in a broker restored from a backup.
func Restored(key string, value []byte) []byte {
	var r VHostRecord
	if section, _ := splitKey(key); section != sectionVHost || json.Unmarshal(value, &r) != nil || !r.Encrypted() {
		return value
	}
	r.Restored = true
	return put(key, &r, false).Value
}
