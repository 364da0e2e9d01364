package etcdmeta

import (
	"cmp"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// part is a piece of a transaction that fits etcd's limits.
type part struct {
	guards []meta.Guard
	ops    []meta.Op
}

// deletionsMax is how many keys a part deletes even if etcd would take more. etcd answers nobody while it applies a transaction, which
// takes seconds for tens of thousands, and the first part of a deletion may have a deadline.
const deletionsMax = 1000

// divide splits a transaction that is too large into parts, in the order of its ops. The first part decides. Every part carries the guards
// of the keys that the transaction does not write, and those of or For the keys that the part writes. A failure between two parts leaves the rest
// undone; the caller of such a transaction must define what that means, as topology.Editor does.
func (s *Store) divide(guards []meta.Guard, ops []meta.Op) []part {
	octets := guardsSize(guards)
	for i := range ops {
		octets += s.opSize(&ops[i])
	}
	maxOps := s.MaxOps
	if !slices.ContainsFunc(ops, func(op meta.Op) bool { return !op.Delete }) {
		maxOps = min(maxOps, deletionsMax)
	}
	if len(ops) <= maxOps && compared(guards) <= s.MaxOps && octets <= s.MaxBytes {
		return []part{{guards: guards, ops: ops}}
	}
	place := make(map[string]int, len(guards)) // index of the op that writes a guarded key; -1: none does
	for _, g := range guards {
		place[cmp.Or(g.For, g.Key)] = -1
	}
	for i := range ops {
		if _, guarded := place[ops[i].Key]; guarded {
			place[ops[i].Key] = i
		}
	}
	own := make(map[int][]meta.Guard, len(guards)) // by the index of the op that they guard
	var whole []meta.Guard
	for _, g := range guards {
		if i := place[cmp.Or(g.For, g.Key)]; i >= 0 {
			own[i] = append(own[i], g)
		} else {
			whole = append(whole, g)
		}
	}
	most := min(maxOps, s.MaxOps-compared(whole)-1) // nested ops count one more
	var list []part
	octets, count := 0, 0
	for i := range ops {
		more, counts := s.opSize(&ops[i])+guardsSize(own[i]), max(1, compared(own[i]))
		if len(list) == 0 || count+counts > most || octets+more > s.MaxBytes {
			list = append(list, part{guards: append([]meta.Guard(nil), whole...)})
			octets, count = guardsSize(whole), 0
		}
		octets, count = octets+more, count+counts
		p := &list[len(list)-1]
		p.guards = append(p.guards, own[i]...)
		p.ops = ops[i-len(p.ops) : i+1]
	}
	return list
}

// compared returns how many comparisons etcd makes for guards.
func compared(guards []meta.Guard) int {
	n := len(guards)
	for i := range guards {
		n += min(1, len(guards[i].Below))
	}
	return n
}

// fieldOverhead is an upper bound of the encoding overhead of a key or value in a request.
const fieldOverhead = 64

// opSize returns an upper bound of an op's size in a request. A delete may be wrapped in a transaction of its own: see since.
func (s *Store) opSize(op *meta.Op) int {
	key := len(s.Prefix) + len(op.Key) + fieldOverhead
	if op.Delete {
		return 3 * key
	}
	return key + len(op.Value)
}

// guardsSize returns an upper bound of the size of guards in a request: each is compared, and read if the transaction fails.
func guardsSize(guards []meta.Guard) (octets int) {
	for i := range guards {
		octets += 2 * (len(guards[i].Key) + len(guards[i].Below) + fieldOverhead)
	}
	return octets
}

// since returns the ops of a part. began is the revision of the first part, or 0 for the first part itself. Later parts delete only pairs
// that existed at that revision: a pair that was recreated since belongs to another writer.
func since(began int64, ops []clientv3.Op) []clientv3.Op {
	if began == 0 {
		return ops
	}
	list := make([]clientv3.Op, len(ops))
	for i, op := range ops {
		if list[i] = op; !op.IsDelete() {
			continue
		}
		key := string(op.KeyBytes())
		old := clientv3.Compare(clientv3.ModRevision(key), "<", began+1)
		list[i] = clientv3.OpTxn([]clientv3.Cmp{old}, []clientv3.Op{op}, []clientv3.Op{clientv3.OpGet(key, clientv3.WithKeysOnly())})
	}
	return list
}
