package etcdmeta

import (
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/warrenmq/warren/store/meta"
)

// part is as much of a transaction as etcd takes at a time.
type part struct {
	guards []meta.Guard
	ops    []clientv3.Op
	free   []bool // that have no guard of their own
}

// divide makes parts of a transaction that is too large, in the order of its ops. The first decides: it goes under the guards
// of what is not written at all, and so do the others, each under those of what it writes too. Who fails between two of them
// leaves the rest undone, and whoever makes such transactions has to say what that means; topology.Editor does.
func (s *Store) divide(guards []meta.Guard, ops []clientv3.Op) []part {
	octets := octetsOf(guards)
	for i := range ops {
		octets += octetsIn(&ops[i])
	}
	if len(ops) <= s.MaxOps && compared(guards) <= s.MaxOps && octets <= s.MaxBytes {
		return []part{{guards: guards, ops: ops}}
	}
	place := make(map[string]int, len(ops)) // of an op, by key
	for i := range ops {
		place[string(ops[i].KeyBytes())] = i
	}
	own := make(map[int][]meta.Guard, len(guards)) // by the op that they are for
	var whole []meta.Guard
	for _, g := range guards {
		if i, written := place[s.Prefix+g.Key]; written {
			own[i] = append(own[i], g)
		} else {
			whole = append(whole, g)
		}
	}
	most := s.MaxOps - compared(whole) - 1 // ops within ops count one more
	var list []part
	octets, count := 0, 0
	for i := range ops {
		more, counts := octetsIn(&ops[i])+octetsOf(own[i]), max(1, compared(own[i]))
		if len(list) == 0 || count+counts > most || octets+more > s.MaxBytes {
			list = append(list, part{guards: append([]meta.Guard(nil), whole...)})
			octets, count = octetsOf(whole), 0
		}
		octets, count = octets+more, count+counts
		p := &list[len(list)-1]
		p.guards = append(p.guards, own[i]...)
		p.ops = append(p.ops, ops[i])
		p.free = append(p.free, len(own[i]) == 0)
	}
	return list
}

// compared is how many comparisons etcd makes for guards.
func compared(guards []meta.Guard) int {
	n := len(guards)
	for i := range guards {
		n += min(1, len(guards[i].Below))
	}
	return n
}

// around is more than what stands around a key or value in a request.
const around = 64

// octetsIn is what an op takes in a request, at most: one that removes is put into a transaction of its own, see since.
func octetsIn(op *clientv3.Op) int {
	if op.IsDelete() {
		return 3 * (len(op.KeyBytes()) + around)
	}
	return len(op.KeyBytes()) + len(op.ValueBytes()) + around
}

// octetsOf is what guards take in a request, at most: each is compared, and read if it does not hold.
func octetsOf(guards []meta.Guard) (octets int) {
	for i := range guards {
		octets += 2 * (len(guards[i].Key) + len(guards[i].Below) + around)
	}
	return octets
}

// since returns the ops of a part. What a later one removes is what was there when the first was done, at a revision: what was
// made anew since then is somebody else's.
func (p *part) since(began int64) []clientv3.Op {
	if began == 0 {
		return p.ops
	}
	list := make([]clientv3.Op, len(p.ops))
	for i, op := range p.ops {
		if list[i] = op; !op.IsDelete() || !p.free[i] {
			continue
		}
		key := string(op.KeyBytes())
		old := clientv3.Compare(clientv3.ModRevision(key), "<", began+1)
		list[i] = clientv3.OpTxn([]clientv3.Cmp{old}, []clientv3.Op{op}, []clientv3.Op{clientv3.OpGet(key, clientv3.WithKeysOnly())})
	}
	return list
}
