package topology

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/benbjohnson/immutable"

	"github.com/warrenmq/warren/store/meta"
)

// A deletion too large for one etcd transaction is split into several, of which the first is decisive (parentsFirst). A node that fails
// after the first leaves the rest behind. Likewise, a queue may be bound on one node just as it is deleted on another. Such a leftover is
// an orphan: a pair whose vhost, user, exchange or queue is gone. The Catalog keeps only its key. A new object of the same name would
// inherit the orphan, so a change first removes all orphans (Editor.sweep). An orphan cannot belong to an object created later, because
// every write is guarded by the revision of its parent.
//
// While another node is still at work on a large deletion, a sweep would only collide with it. Changes that cannot inherit anything go ahead.

// orphan records an orphaned key.
func (b *builder) orphan(key string, revision int64) { b.orphaned[key] = revision }

// keepOrphans adds to the Catalog what the event has orphaned and not removed.
func (b *builder) keepOrphans() {
	if len(b.orphaned) == 0 {
		return
	}
	all := immutable.NewSortedMapBuilder[string, int64](byBytes{})
	for it := b.next.orphans.Iterator(); !it.Done(); {
		key, revision, _ := it.Next()
		all.Set(key, revision)
	}
	for key, revision := range b.orphaned {
		all.Set(key, revision)
	}
	b.next.orphans = all.Map()
}

// clearOrphan removes a key from the orphans, if it is one.
func (b *builder) clearOrphan(key string) {
	delete(b.orphaned, key)
	b.next.orphans = b.next.orphans.Delete(key)
}

// orphanEdges detaches the bindings of a deleted exchange or queue and records them as orphans.
func (b *builder) orphanEdges(v *VHost, of ...edges) {
	for _, all := range of {
		list := make([]*Edge, 0, all.Len())
		each(all, func(e *Edge) bool {
			list = append(list, e)
			b.orphan(e.key, e.Revision)
			return true
		})
		b.detach(v, list)
	}
}

// orphanEmptied records as orphans the auto-delete exchanges that lost their last binding but still exist. That happens when the binding
// vanishes with a queue of a dead node, which could not delete the exchange. Until they are swept they stay visible and may be bound again.
// An exchange of the same name created by this event is not affected.
func (b *builder) orphanEmptied() {
	for _, x := range b.emptied {
		if now := b.vhost(x.VHost).Exchange(x.Name); now != nil && now.Revision == x.Revision && now.outgoing.Len() == 0 {
			b.orphan(now.key(), now.Revision)
		}
	}
}

// doomed reports whether an exchange is about to be deleted: as an orphan, or by auto-delete after the exchanges it is bound to.
func (c *Catalog) doomed(x *Exchange) bool {
	return c.orphans.Len() > 0 && c.doomedRecursive(x, map[string]bool{})
}

// doomedRecursive implements doomed. judged holds the visited exchanges; those in a cycle keep each other alive.
func (c *Catalog) doomedRecursive(x *Exchange, judged map[string]bool) bool {
	if _, is := c.orphans.Get(x.key()); is {
		return true
	}
	if leaves, known := judged[x.Name]; known || !x.AutoDelete || x.Unbound() {
		return leaves
	}
	judged[x.Name] = false
	for e := range x.Outgoing {
		if to := c.VHost(x.VHost).Exchange(e.Destination); !e.ToExchange || to == nil || !c.doomedRecursive(to, judged) {
			return false
		}
	}
	judged[x.Name] = true
	return true
}

// key returns the exchange's key in the metadata store.
func (x *Exchange) key() string { return key(sectionExchange, x.VHost, x.Name) }

// orphanPermissions removes the permissions of a deleted user and records them as orphans.
func (b *builder) orphanPermissions(name string) {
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

// sweep removes all orphans. A concurrent sweep by another node causes a conflict.
func (e *Editor) sweep(ctx context.Context, c *Catalog) (revision int64, err error) {
	var txn meta.Txn
	for it := c.orphans.Iterator(); !it.Done(); {
		k, revision, _ := it.Next()
		txn.Guards = append(txn.Guards, c.unused(k, revision))
		txn.Ops = append(txn.Ops, drop(k))
	}
	return e.send(ctx, txn, nil)
}

// beingSwept reports whether there are many orphans, and another node seems to be removing them.
func (e *Editor) beingSwept(c *Catalog) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return c.orphans.Len() > manyOps && time.Since(e.swept) < editTime
}

// concernsOrphans reports whether an op might create an object that inherits an orphan, or involve an exchange that is doomed.
func (c *Catalog) concernsOrphans(op meta.Op) bool {
	section, names := splitKey(op.Key)
	if section != sectionQueue && section != sectionExchange && section != sectionBinding || c.hasOrphan(key(sectionExchange, names[0])+"/", "") {
		return true
	}
	return !op.Delete && section != sectionBinding && c.hasOrphan(key(sectionBinding, names[0])+"/", "/"+escape(names[1])+"/")
}

// hasOrphan reports whether the key of some orphan has a prefix, and contains a text.
func (c *Catalog) hasOrphan(prefix, text string) bool {
	it := c.orphans.Iterator()
	for it.Seek(prefix); !it.Done(); {
		k, _, _ := it.Next()
		if !strings.HasPrefix(k, prefix) {
			break
		}
		if strings.Contains(k, text) {
			return true
		}
	}
	return false
}

// sweepAfterCommit removes orphans caused by a change together with a concurrent one on another node: each may have removed one of the last
// two bindings of an auto-delete exchange. It returns the revision of its last sweep, or revision if there was none. Orphans that it fails
// to remove are left to the next change.
func (e *Editor) sweepAfterCommit(ctx context.Context, revision int64) int64 {
	for c := e.Catalog(); c.orphans.Len() > 0 && !e.beingSwept(c); c = e.Catalog() {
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

// parentsFirst returns txn with the ops first whose effect turns the remaining keys into orphans.
func parentsFirst(txn meta.Txn) meta.Txn {
	byWeight := func(a, b meta.Op) int { return cmp.Compare(weight(&a), weight(&b)) }
	if !slices.IsSortedFunc(txn.Ops, byWeight) {
		txn.Ops = slices.Clone(txn.Ops)
		slices.SortStableFunc(txn.Ops, byWeight)
	}
	return txn
}

// weight is the sort key of parentsFirst: lower for parents. The default users of a new vhost may be many, and stay behind its exchanges.
func weight(op *meta.Op) int {
	switch section, _, _ := strings.Cut(op.Key, "/"); {
	case section == sectionVHost, section == sectionUser && op.Delete:
		return 0
	case section == sectionExchange, section == sectionQueue:
		return 1
	}
	return 2
}

// commit commits txn or, if orphans are in its way, sweeps those instead. again means that the caller must plan again on the newest Catalog.
func (e *Editor) commit(ctx context.Context, c *Catalog, txn meta.Txn, durable func(error)) (revision int64, again bool, err error) {
	if c.orphans.Len() > 0 && (!e.beingSwept(c) || slices.ContainsFunc(txn.Ops, c.concernsOrphans)) {
		if _, err = e.sweep(ctx, c); err == nil {
			return 0, true, nil
		}
	} else {
		revision, err = e.send(ctx, parentsFirst(txn), durable)
	}
	if errors.Is(err, meta.ErrConflict) {
		return 0, true, e.waitBeyond(ctx, c.Revision)
	}
	return revision, false, err
}
