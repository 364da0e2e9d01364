package etcdmeta

import (
	"context"
	"errors"

	"github.com/warrenmq/warren/store/meta"
)

// owners are, by key, the pairs whose leases ephemeral pairs are to share (meta.Op.With). They come from the mirror, which may be out of
// date, so a transaction is guarded by their revisions. If such a guard fails, they are read from etcd and the transaction is retried.
type owners map[string]meta.KV

// errMoved is returned for a transaction that failed because an owner has changed.
var errMoved = errors.New("the owner of a key has changed")

// ownersOf looks up the owners in the mirror; ok is false if one is missing. An owner that the same transaction writes is left out: it has
// this node's lease.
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

// find reads the owners from etcd. It returns meta.ErrConflict if one is gone, which the caller will see when it reads again.
func (s *Store) find(ctx context.Context, list owners) error {
	for key := range list {
		response, err := s.Client.Get(ctx, s.Prefix+key) // a keys-only read would omit the lease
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

// guard appends a guard on the revision of each owner.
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

// moved reports whether an owner's revision has changed.
func (o owners) moved(now map[string]int64) bool {
	for key, kv := range o {
		if now[key] != kv.Revision {
			return true
		}
	}
	return false
}
