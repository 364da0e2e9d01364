package topology

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/warrenmq/warren/store/meta"
)

// A change that etcd has not answered may have been made unheard of, or may still be. If its client then asks for things as they were, the
// Catalog has them, and nothing would be sent that shuts the change out: a queue would be declared, and then deleted with its messages.
// So what such a change touches is said to be there only after the store has confirmed it.

// doubts are the keys that this node's transactions without an answer delete, and the policies, users and permissions that they write.
type doubts struct {
	mu   sync.Mutex
	keys map[string]bool
}

// send commits a transaction. An Editor has one under way at a time.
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

// verify asks the store whether a guard of c holds. Whatever it says, the plan has to be made again.
func (e *Editor) verify(ctx context.Context, c *Catalog, g meta.Guard) error {
	_, err := e.send(ctx, meta.Txn{Guards: []meta.Guard{g}}, nil)
	if errors.Is(err, meta.ErrConflict) {
		return e.waitBeyond(ctx, c.Revision)
	}
	return err
}

// first returns the first of some guards whose key is in doubt, nil if there is none.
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

// resolve takes a transaction that was answered: no earlier one comes behind it. If it has put something, the Catalog has all that they did.
// Otherwise that is known of its guards alone.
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
