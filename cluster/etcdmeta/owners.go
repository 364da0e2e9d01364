package etcdmeta

import (
	"context"
	"errors"

	"github.com/warrenmq/warren/store/meta"
)

// owners are the pairs that ephemeral ones are to go with (meta.Op.With), by key. The mirror says what they were, which may be
// out of date, so a transaction is guarded by their revisions. If one of them does not hold, etcd is asked, and it is tried again.
type owners map[string]meta.KV

// errMoved is returned for a transaction that did not happen because an owner is not what it was taken for.
var errMoved = errors.New("what a pair was to go with has changed")

// ownersOf returns the owners that the mirror knows of; ok is false if one is missing. What is written by the same transaction is
// this node's own.
func (m *mirror) ownersOf(ops []meta.Op) (list owners, ok bool) {
	list, ok = owners{}, true
	for _, op := range ops {
		if op.Ephemeral && !op.Delete && op.With != "" {
			list[op.With] = meta.KV{}
		}
	}
	for _, op := range ops {
		delete(list, op.Key)
	}
	if len(list) == 0 {
		return list, true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for key := range list {
		kv, there := m.pairs[key]
		list[key], ok = kv, ok && there
	}
	return list, ok
}

// find asks etcd for the owners. The error is meta.ErrConflict if one is gone: whoever looks again will see that.
func (s *Store) find(ctx context.Context, list owners) error {
	for key := range list {
		response, err := s.Client.Get(ctx, s.Prefix+key) // keys alone would come without their leases
		if err != nil {
			return unavailable(err)
		}
		if len(response.Kvs) == 0 {
			return meta.ErrConflict
		}
		kv := response.Kvs[0]
		list[key] = meta.KV{Key: key, Revision: kv.ModRevision, Life: kv.Lease}
	}
	return nil
}

// guard adds to guards that the owners are what they are taken for.
func (o owners) guard(guards []meta.Guard) []meta.Guard {
	if len(o) == 0 {
		return guards
	}
	guards = append([]meta.Guard(nil), guards...)
	for key, kv := range o {
		guards = append(guards, meta.Guard{Key: key, Revision: kv.Revision})
	}
	return guards
}

// moved reports whether one of them has another revision now.
func (o owners) moved(now map[string]int64) bool {
	for key, kv := range o {
		if now[key] != kv.Revision {
			return true
		}
	}
	return false
}
