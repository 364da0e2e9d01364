package topology

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/warrenmq/warren/store/meta"
)

// A transaction that etcd has not answered may have been committed, or may still be. If the client then asks for the previous state, the
// Catalog already shows that state, and nothing would be sent to fence off the pending transaction: a queue would be declared and then
// deleted with its messages. An object that such a transaction touches is therefore reported to exist only after the store has confirmed
// it.

// doubts are the keys that this node's unanswered transactions delete, and the policies, users and permissions that they write.
type doubts struct {
	mu   sync.Mutex
	keys map[string]bool
}

// send commits a transaction. An Editor has at most one in flight.
func (e *Editor) send(ctx context.Context, txn meta.Txn, durable func(error)) (revision int64, err error) {
	revision, err = e.store.Commit(ctx, txn, durable)
	switch {
	case e.Others == nil, errors.Is(err, meta.ErrConflict):
	case err != nil:
		e.doubts.add(txn.Ops)
	default:
		e.doubts.resolve(txn)
	}
	return revision, err
}

// verify asks the store whether a guard based on c holds. The caller must plan again either way.
func (e *Editor) verify(ctx context.Context, c *Catalog, g meta.Guard) error {
	_, err := e.send(ctx, meta.Txn{Guards: []meta.Guard{g}}, nil)
	if errors.Is(err, meta.ErrConflict) {
		return e.waitBeyond(ctx, c.Revision)
	}
	return err
}

// first returns the first guard whose key is in doubt, nil if there is none.
func (d *doubts) first(guards []meta.Guard) *meta.Guard {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := slices.IndexFunc(guards, func(g meta.Guard) bool { return d.keys[g.Key] }); i >= 0 {
		return &guards[i]
	}
	return nil
}

func (d *doubts) has(key string) bool { return d.first([]meta.Guard{{Key: key}}) != nil }

func (d *doubts) add(ops []meta.Op) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.keys == nil {
		d.keys = map[string]bool{}
	}
	for _, op := range ops {
		if section, _ := splitKey(op.Key); op.Delete || isPolicy(op.Key) || section == sectionUser || section == sectionPermission {
			d.keys[op.Key] = true
		}
	}
}

// resolve clears doubts after txn was answered, since no earlier transaction can commit after it. If txn put a key, the Catalog reflects
// all earlier transactions. Otherwise that is known only for its guarded keys.
func (d *doubts) resolve(txn meta.Txn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.ContainsFunc(txn.Ops, func(op meta.Op) bool { return !op.Delete }) {
		d.keys = nil
	}
	for _, g := range txn.Guards {
		delete(d.keys, g.Key)
	}
}
