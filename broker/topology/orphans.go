package topology

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/warrenmq/warren/store/meta"
)

// A deletion that is too large for one transaction of etcd is made in several, and the first decides: decidingFirst. Who fails
// behind it leaves the rest; and somebody may bind a queue, on one node, at the moment at which somebody deletes it on another.
// What is left so is an orphan: a pair whose vhost, user, exchange or queue is gone. It has no place in a Catalog, which only
// knows its key. Were something of that name made again, the orphan would be its own; so whoever changes anything removes all
// orphans first (Editor.sweep). None can be of something that was made later: what is written is guarded by the revision of what
// it belongs to.

// orphan notes an orphan.
func (b *builder) orphan(key string, revision int64) {
	b.next.orphans = b.next.orphans.Set(key, revision)
}

// cleared notes that a pair is no orphan, or no longer.
func (b *builder) cleared(key string) {
	if b.next.orphans.Len() > 0 {
		b.next.orphans = b.next.orphans.Delete(key)
	}
}

// orphanEdges takes away the bindings of an exchange or queue that goes.
func (b *builder) orphanEdges(v *VHost, of ...edges) {
	for _, list := range of {
		each(list, func(e *Edge) bool {
			b.detach(v, e)
			b.orphan(e.key, e.Revision)
			return true
		})
	}
}

// leaveEmptied notes auto-delete exchanges that lost their last binding and are still there: with a queue of a node that has died,
// which has removed nothing itself. They are shown until they go, and may be bound again until then. One of the same name that the
// event brings has lost nothing.
func (b *builder) leaveEmptied() {
	for _, x := range b.emptied {
		if now := b.vhost(x.VHost).Exchange(x.Name); now != nil && now.Revision == x.Revision && now.outgoing.Len() == 0 {
			b.orphan(now.key(), now.Revision)
		}
	}
}

// leaves reports whether an exchange is about to go: as an orphan, or by auto-delete behind those that it is bound to.
func (c *Catalog) leaves(x *Exchange) bool {
	return c.orphans.Len() > 0 && c.leavesWith(x, map[string]bool{})
}

// leavesWith is leaves. judged has the exchanges that were looked at; those of a cycle keep each other.
func (c *Catalog) leavesWith(x *Exchange, judged map[string]bool) bool {
	if _, is := c.orphans.Get(x.key()); is {
		return true
	}
	if leaves, known := judged[x.Name]; known || !x.AutoDelete || x.Unbound() {
		return leaves
	}
	judged[x.Name] = false
	for e := range x.Outgoing {
		if to := c.VHost(x.VHost).Exchange(e.Destination); !e.ToExchange || to == nil || !c.leavesWith(to, judged) {
			return false
		}
	}
	judged[x.Name] = true
	return true
}

// key is that of the exchange in the metadata store.
func (x *Exchange) key() string { return key(sectionExchange, x.VHost, x.Name) }

// leaveUser takes away the permissions of a user that goes.
func (b *builder) leaveUser(name string) {
	for v := range b.next.VHosts {
		if v.Permission(name) == nil && v.topics.Len() == 0 {
			continue
		}
		if v = b.vhost(v.Name); v == nil {
			continue
		}
		if p := v.Permission(name); p != nil {
			v.permissions = v.permissions.Delete(name)
			b.orphan(key(sectionPermission, v.Name, name), p.Revision)
		}
		for _, p := range v.TopicPermissionsOf(name) {
			v.topics = v.topics.Delete(pair(name, p.Exchange))
			b.orphan(key(sectionTopic, v.Name, name, p.Exchange), p.Revision)
		}
	}
}

// pairs visits the keys of everything in a vhost, and their revisions.
func (v *VHost) pairs(visit func(key string, revision int64)) {
	in := func(revision int64, section string, names ...string) bool {
		visit(key(section, append([]string{v.Name}, names...)...), revision)
		return true
	}
	v.Permissions(func(p *Permission) bool { return in(p.Revision, sectionPermission, p.User) })
	v.TopicPermissions(func(p *TopicPermission) bool { return in(p.Revision, sectionTopic, p.User, p.Exchange) })
	v.Parameters(func(p *Parameter) bool { return in(p.Revision, sectionParameter, p.Component, p.Name) })
	for _, p := range v.policies {
		in(p.Revision, sectionPolicy, p.Name)
	}
	for _, p := range v.operators {
		in(p.Revision, sectionOperator, p.Name)
	}
	v.Queues(func(q *Queue) bool { return in(q.Revision, sectionQueue, q.Name) })
	v.Exchanges(func(x *Exchange) bool {
		for e := range x.Outgoing {
			visit(e.key, e.Revision)
		}
		return in(x.Revision, sectionExchange, x.Name)
	})
}

// sweep removes all orphans. Others may do the same meanwhile: then it is a conflict.
func (e *Editor) sweep(ctx context.Context, c *Catalog) (revision int64, err error) {
	var txn meta.Txn
	for it := c.orphans.Iterator(); !it.Done(); {
		k, revision, _ := it.Next()
		txn.Guards = append(txn.Guards, c.unused(k, revision))
		txn.Ops = append(txn.Ops, drop(k))
	}
	return e.send(ctx, txn, nil)
}

// sweepBehind removes what a change has left together with one of another node: each may have taken away one of the last two bindings of an
// auto-delete exchange. It gives the revision of the last that it did. What it fails to remove is left to the next change.
func (e *Editor) sweepBehind(ctx context.Context, revision int64) int64 {
	for c := e.Catalog(); c.orphans.Len() > 0; c = e.Catalog() {
		swept, err := e.sweep(ctx, c)
		if errors.Is(err, meta.ErrConflict) {
			err = e.waitBeyond(ctx, c.Revision)
			swept = e.Catalog().Revision
		}
		if err != nil {
			break
		}
		revision = swept
	}
	return revision
}

// decidingFirst returns a transaction with what makes the rest orphans in front.
func decidingFirst(txn meta.Txn) meta.Txn {
	if len(txn.Ops) > 1 {
		txn.Ops = slices.Clone(txn.Ops)
		slices.SortStableFunc(txn.Ops, func(a, b meta.Op) int { return cmp.Compare(weight(a.Key), weight(b.Key)) })
	}
	return txn
}

// weight is lower for what others belong to.
func weight(key string) int {
	switch section, _ := splitKey(key); section {
	case sectionVHost, sectionUser:
		return 0
	case sectionExchange, sectionQueue:
		return 1
	}
	return 2
}

// commit makes a change, as far as nothing is in its way: what is left of others goes first. again tells that the newest Catalog
// has to be looked at once more.
func (e *Editor) commit(ctx context.Context, c *Catalog, txn meta.Txn, durable func(error)) (revision int64, again bool, err error) {
	if c.orphans.Len() > 0 {
		if _, err = e.sweep(ctx, c); err == nil {
			return 0, true, nil
		}
	} else {
		revision, err = e.send(ctx, decidingFirst(txn), durable)
	}
	if errors.Is(err, meta.ErrConflict) {
		return 0, true, e.waitBeyond(ctx, c.Revision)
	}
	return revision, false, err
}
