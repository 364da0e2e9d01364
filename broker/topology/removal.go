package topology

import (
	"strings"

	"github.com/warrenmq/warren/store/meta"
)

// removal builds the transaction that removes an object and its dependants: its bindings, and the auto-delete exchanges that thereby lose
// their last outgoing binding.
type removal struct {
	of   *Editor
	c    *Catalog
	v    *VHost
	txn  meta.Txn
	seen map[string]bool // keys being removed
	lost map[string]int  // number of bindings being removed, by auto-delete source exchange
}

func (e *Editor) removalIn(c *Catalog, v *VHost) *removal {
	return &removal{of: e, c: c, v: v, seen: map[string]bool{}, lost: map[string]int{}}
}

// reserve makes room for so many keys in a removal that is still empty.
func (r *removal) reserve(keys int) {
	r.seen, r.txn.Ops = make(map[string]bool, keys), make([]meta.Op, 0, keys)
}

func (r *removal) drop(key string, ephemeral bool) {
	if !r.seen[key] {
		r.seen[key] = true
		r.txn.Ops = append(r.txn.Ops, meta.Op{Key: key, Delete: true, Ephemeral: ephemeral})
	}
}

func (r *removal) guard(key string, revision int64) {
	r.txn.Guards = append(r.txn.Guards, meta.Guard{Key: key, Revision: revision})
}

func (r *removal) queue(q *Queue) {
	k := key(sectionQueue, q.VHost, q.Name)
	if r.seen[k] {
		return
	}
	r.guard(k, q.Revision)
	r.drop(k, !q.Lasting())
	for e := range q.Incoming {
		r.edge(e)
	}
}

func (r *removal) exchange(x *Exchange) {
	k := x.key()
	if r.seen[k] {
		return
	}
	if x.AutoDelete || x.Unbound() {
		r.txn.Guards = append(r.txn.Guards, r.c.unused(k, x.Revision))
	} else {
		r.guard(k, x.Revision)
	}
	r.drop(k, !r.of.outlivesNode(&x.ExchangeRecord))
	for e := range x.Outgoing {
		r.edge(e)
	}
	for e := range x.Incoming {
		r.edge(e)
	}
}

// unused returns the guard for a pair that is removed because it is unused. For an exchange it also requires that no other node has added a
// binding from it in the meantime.
func (c *Catalog) unused(key string, revision int64) meta.Guard {
	g := meta.Guard{Key: key, Revision: revision}
	if names, is := strings.CutPrefix(key, sectionExchange+"/"); is {
		g.Below, g.Read = sectionBinding+"/"+names+"/", c.Revision
	}
	return g
}

// edge removes a binding, and its source too if that is auto-delete and has no bindings left.
func (r *removal) edge(e *Edge) {
	if r.seen[e.key] {
		return
	}
	r.drop(e.key, !r.lasting(e))
	source := r.v.Exchange(e.Source)
	if source == nil || !source.AutoDelete {
		return
	}
	if r.lost[source.Name]++; r.lost[source.Name] == source.outgoing.Len() {
		r.exchange(source)
	}
}

// lasting reports whether a binding survives a restart: both its ends do.
func (r *removal) lasting(e *Edge) bool {
	source := r.v.Exchange(e.Source)
	if source == nil || !r.of.outlivesNode(&source.ExchangeRecord) {
		return false
	}
	if e.ToExchange {
		x := r.v.Exchange(e.Destination)
		return x != nil && r.of.outlivesNode(&x.ExchangeRecord)
	}
	q := r.v.Queue(e.Destination)
	return q != nil && q.Lasting()
}
