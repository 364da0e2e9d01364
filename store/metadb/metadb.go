// Package metadb owns the metadata on the node's own Pebble.
//
// All pairs are held in memory, in a meta.Memory. Permanent pairs are also written through the store's committer, in transaction order, and
// read back when the store is opened. Ephemeral pairs are never written.
package metadb

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/meta"
)

// DB is the metadata of one node.
type DB struct {
	*meta.Memory
	// AfterLogs runs a function once the logs in the same store have written the batches proposed so far. A transaction then shares its sync
	// with the commands that its watchers have proposed. Nil: it is synced at once. It is set before the first Commit.
	AfterLogs func(func())

	store    *store.Store
	mu       sync.Mutex    // keeps the syncs in the order of the transactions
	unsynced []func(error) // one for each transaction that is written and has not asked for its sync; they may be nil
}

// Open reads the metadata of a data directory.
func Open(ctx context.Context, s *store.Store) (*DB, error) {
	pairs, revision, err := load(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("reading the metadata: %w", err)
	}
	d := &DB{Memory: meta.NewMemory(pairs, revision), store: s}
	d.Persist = d.persist
	return d, nil
}

func load(ctx context.Context, s *store.Store) (pairs []meta.KV, revision int64, err error) {
	value, ok, err := s.Get(keys.MetaRevision)
	if err != nil {
		return nil, 0, err
	}
	if ok && len(value) != 8 {
		return nil, 0, fmt.Errorf("%w: the revision is %x", store.ErrDamaged, value)
	}
	if ok {
		revision = int64(binary.LittleEndian.Uint64(value))
	}
	it, err := s.DB.NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: keys.MetaPrefix, UpperBound: keys.MetaEnd})
	if err != nil {
		return nil, 0, err
	}
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.ValueAndErr()
		if err == nil && len(value) < 8 {
			err = store.ErrDamaged
		}
		if err != nil {
			return nil, 0, errors.Join(fmt.Errorf("metadata key %q: %w", it.Key(), store.Explain(err)), it.Close())
		}
		pairs = append(pairs, meta.KV{
			Key: keys.MetaName(it.Key()), Value: append([]byte{}, value[8:]...),
			Revision: int64(binary.LittleEndian.Uint64(value)),
		})
	}
	return pairs, revision, store.Explain(errors.Join(it.Error(), it.Close()))
}

// Commit implements meta.Store.
func (d *DB) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	revision, err := d.Memory.Commit(ctx, t, durable)
	switch {
	case err != nil || !slices.ContainsFunc(t.Ops, func(op meta.Op) bool { return !op.Ephemeral }):
	case d.AfterLogs != nil:
		d.AfterLogs(d.sync)
	default:
		d.sync()
	}
	return revision, err
}

// persist writes a transaction without a sync. It is called in the order of the revisions.
func (d *DB) persist(revision int64, ops []meta.Op, durable func(error)) {
	b := d.store.NewBatch()
	for _, op := range ops {
		if op.Delete {
			b.Delete(keys.Meta(op.Key))
			continue
		}
		value := binary.LittleEndian.AppendUint64(make([]byte, 0, 8+len(op.Value)), uint64(revision))
		b.Set(keys.Meta(op.Key), append(value, op.Value...))
	}
	b.Set(keys.MetaRevision, binary.LittleEndian.AppendUint64(nil, uint64(revision)))
	d.store.CommitLazily(b)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unsynced = append(d.unsynced, durable)
}

// sync has the written transactions synced.
func (d *DB) sync() {
	d.mu.Lock()
	defer d.mu.Unlock()
	list := d.unsynced
	if d.unsynced = nil; len(list) == 0 {
		return
	}
	d.store.Sync(func() {
		for _, durable := range list {
			if durable != nil {
				durable(nil)
			}
		}
	})
}
