package etcdmeta

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// perOp is how much longer a Commit may take for each of its operations.
const perOp = time.Millisecond

// Commit implements meta.Store. A transaction that is too large for etcd is split into several: see divide.
func (s *Store) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout+time.Duration(len(t.Ops))*perOp)
	defer cancel()
	revision, err := s.commit(ctx, t)
	if err == nil && durable != nil {
		durable(nil)
	}
	return revision, err
}

func (s *Store) commit(ctx context.Context, t meta.Txn) (revision int64, err error) {
	owners, known := s.mirror.ownersOf(t.Ops)
	for {
		if !known {
			if err := s.find(ctx, owners); err != nil {
				return 0, err
			}
		}
		revision, err := s.attempt(ctx, t, owners)
		if !errors.Is(err, errMoved) {
			return revision, err
		}
		known = false
	}
}

// attempt commits t, guarded by the assumed revisions of its owners. If one has changed, it writes nothing and returns errMoved.
func (s *Store) attempt(ctx context.Context, t meta.Txn, owners owners) (revision int64, err error) {
	began, deadline := int64(0), t.Deadline
	for _, p := range s.divide(owners.guard(t.Guards), lastOfEachKey(t.Ops)) {
		ops, err := s.operations(ctx, p.ops, owners) // part by part: for all at once it could take longer than the first part has
		if err != nil {
			return 0, err
		}
		revision, err = s.transact(ctx, deadline, p.guards, since(began, ops), owners)
		if errors.Is(err, errMoved) && began > 0 {
			return 0, meta.ErrConflict
		}
		if err != nil {
			return 0, err
		}
		began, deadline = cmp.Or(began, revision), time.Time{}
	}
	return revision, nil
}

// lastOfEachKey returns the ops that no later one overwrites.
func lastOfEachKey(ops []meta.Op) []meta.Op {
	last := make(map[string]int, len(ops))
	for i := range ops {
		last[ops[i].Key] = i
	}
	if len(last) == len(ops) {
		return ops
	}
	var list []meta.Op
	for i, op := range ops {
		if last[op.Key] == i {
			list = append(list, op)
		}
	}
	return list
}

// operations converts ops to etcd's form.
func (s *Store) operations(ctx context.Context, ops []meta.Op, owners owners) ([]clientv3.Op, error) {
	list := make([]clientv3.Op, 0, len(ops))
	for _, op := range ops {
		switch {
		case op.Delete:
			list = append(list, clientv3.OpDelete(s.Prefix+op.Key))
		case op.Ephemeral:
			id, err := clientv3.LeaseID(owners[op.With].Life), error(nil)
			if id == 0 {
				id, err = s.lease.wait(ctx)
			}
			if err != nil {
				return nil, unavailable(err)
			}
			list = append(list, clientv3.OpPut(s.Prefix+op.Key, string(op.Value), clientv3.WithLease(id)))
		default:
			list = append(list, clientv3.OpPut(s.Prefix+op.Key, string(op.Value)))
		}
	}
	return list, nil
}

// transact runs one etcd transaction and waits until the mirror shows its result, or the conflicting change. A deadline bounds only the former.
func (s *Store) transact(ctx context.Context, deadline time.Time, guards []meta.Guard, ops []clientv3.Op, owners owners) (int64, error) {
	otherwise := make([]clientv3.Op, len(guards))
	for i, g := range guards {
		otherwise[i] = clientv3.OpGet(s.Prefix+g.Key, clientv3.WithKeysOnly())
	}
	least := s.mirror.seen()
	response, resent, err := s.send(ctx, deadline, s.comparisons(guards), ops, otherwise)
	if err == nil {
		if response.Succeeded && changed(response.Responses) {
			least++
		}
		err = s.checkRevision(response.Header.Revision, least)
	}
	if err != nil {
		return 0, unavailable(err)
	}
	revision := response.Header.Revision
	switch {
	case !response.Succeeded:
		now := found(guards, response.Responses)
		if resent && s.mirror.shows(ctx, revision, now) == nil {
			if made := s.madeAt(ops, least); made > 0 {
				return made, nil
			}
		}
		if owners.moved(now) {
			return 0, errMoved
		}
		return 0, cmp.Or(unavailable(s.mirror.shows(ctx, revision, now)), meta.ErrConflict)
	case changed(response.Responses):
		err = s.mirror.wait(ctx, revision)
	default: // the keys to delete were already gone, so no event will come
		err = s.mirror.shows(ctx, revision, s.left(ops, response.Responses))
		revision = min(revision, s.mirror.seen())
	}
	if err != nil {
		return 0, unavailable(err)
	}
	return revision, nil
}

// comparisons converts guards to etcd's form.
func (s *Store) comparisons(guards []meta.Guard) (list []clientv3.Cmp) {
	for _, g := range guards {
		list = append(list, clientv3.Compare(clientv3.ModRevision(s.Prefix+g.Key), "=", g.Revision))
		if g.Below != "" {
			list = append(list, clientv3.Compare(clientv3.ModRevision(s.Prefix+g.Below), "<", g.Read+1).WithPrefix())
		}
	}
	return list
}

// found returns the revisions of the guarded pairs, 0 for a missing one.
func found(guards []meta.Guard, responses []*etcdserverpb.ResponseOp) map[string]int64 {
	list := map[string]int64{}
	for i, r := range responses {
		list[guards[i].Key] = 0
		for _, kv := range r.GetResponseRange().GetKvs() {
			list[guards[i].Key] = kv.ModRevision
		}
	}
	return list
}

// changed reports whether a transaction has written anything.
func changed(responses []*etcdserverpb.ResponseOp) bool {
	for _, r := range responses {
		if r.GetResponsePut() != nil || r.GetResponseDeleteRange().GetDeleted() > 0 || changed(r.GetResponseTxn().GetResponses()) {
			return true
		}
	}
	return false
}

// keyOf returns the key that an op writes, also if it is a conditional deletion: see since.
func (s *Store) keyOf(op *clientv3.Op) string {
	if op.IsTxn() {
		_, then, _ := op.Txn()
		op = &then[0]
	}
	return strings.TrimPrefix(string(op.KeyBytes()), s.Prefix)
}

// left returns the revisions of the keys that were not deleted: 0 if a key was missing, or its revision if it was recreated meanwhile.
func (s *Store) left(ops []clientv3.Op, responses []*etcdserverpb.ResponseOp) map[string]int64 {
	list := map[string]int64{}
	for i := range ops {
		name := s.keyOf(&ops[i])
		list[name] = 0
		for _, r := range responses[i].GetResponseTxn().GetResponses() {
			for _, kv := range r.GetResponseRange().GetKvs() {
				list[name] = kv.ModRevision
			}
		}
	}
	return list
}
