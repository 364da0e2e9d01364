// Package meta is the contract of the metadata store, and an in-memory implementation.
//
// Metadata is a flat map from keys to values with one revision that rises with every transaction. There is one way to change it, Commit,
// and one way to learn of changes, the watch. The caller of Commit sees its own change in its watch before Commit returns.
//
//  1. Load returns everything at one revision.
//  2. The watch passed to Load receives every later change, in order, one Event per transaction.
//  3. Commit applies a transaction if its guards still hold. Otherwise it returns ErrConflict, and the caller reads again and retries.
package meta

import (
	"context"
	"errors"
	"time"
)

// ErrConflict is returned by Commit when a guard no longer holds: nothing was changed.
var ErrConflict = errors.New("meta: the metadata changed meanwhile")

// ErrUnavailable is returned, wrapped, when the store cannot be reached in time. Whether the transaction took effect is
// then not known.
var ErrUnavailable = errors.New("meta: the metadata store cannot be reached")

// KV is one pair. Revision is that of the transaction that last wrote it. Life, in a store that tracks it, identifies the life that an
// ephemeral pair is tied to; 0: the pair is permanent. Created, in a store whose watch may merge several transactions into one event, is
// the revision that created the pair: it reveals a pair that was deleted and created again in between.
type KV struct {
	Key      string
	Value    []byte
	Revision int64
	Life     int64
	Created  int64
}

// Op writes a pair, or deletes it if Delete is set. An ephemeral pair disappears with this node. If With is not "", it disappears with the
// pair of that key instead, whichever node owns that one. That pair must exist.
type Op struct {
	Key       string
	Value     []byte
	Delete    bool
	Ephemeral bool
	With      string
}

// Guard requires that a key still has the revision it had when it was read; 0: that there is no such key.
type Guard struct {
	Key      string
	Revision int64
	// Below, unless it is "", also requires that no pair with this key prefix was written after the revision Read.
	Below string
	Read  int64
	// For, unless it is "", is the only key of the transaction that needs the guard. That lets a store split one with many guards.
	For string
}

// Txn is applied atomically.
type Txn struct {
	Guards []Guard
	Ops    []Op
	// Deadline, unless it is zero, is when a remote store stops trying to apply the first op. The context of Commit may allow more time for
	// the rest of a large transaction.
	Deadline time.Time
}

// Event is one transaction as a watcher sees it. In Changes a nil Value means that the key was deleted.
type Event struct {
	Revision int64
	Changes  []KV
}

// Store keeps metadata. It is safe for concurrent use.
type Store interface {
	// Load returns all pairs, ordered by key, and their revision. From then on watch is called for every later event, in order, one call at
	// a time. watch must not call the store.
	Load(ctx context.Context, watch func(Event)) (pairs []KV, revision int64, err error)
	// Commit applies t. When it returns, this node's watch has seen the event. durable is called, possibly later and from another
	// goroutine, once the change would survive a crash, or with an error if that cannot be guaranteed.
	Commit(ctx context.Context, t Txn, durable func(error)) (revision int64, err error)
	Close() error
}
