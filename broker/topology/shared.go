package topology

import (
	"cmp"
	"context"
	"slices"

	"github.com/warrenmq/warren/store/meta"
)

// When other nodes change the metadata too, a client may ask for something that already exists, or refer to something that is gone. The
// answering node uses the newest metadata, and reports an object as existing only once all nodes have seen it, as if it had created the
// object itself.

// Others are the other nodes that change the metadata.
type Others interface {
	// Newest waits until this node has seen every change that was acknowledged to any client. An error means that this cannot be established.
	Newest(ctx context.Context) error
	// Spread waits until no node acts on metadata older than revision, which this node has seen. Unless certain is set, it takes at most a
	// second and does not fail.
	Spread(ctx context.Context, revision int64, certain bool) error
}

// CatchUp waits until the Catalog has every change that was acknowledged to any client.
func (e *Editor) CatchUp(ctx context.Context) error {
	if e.Others == nil {
		return nil
	}
	if err := e.Others.Newest(ctx); err != nil {
		return unavailable(err)
	}
	return nil
}

// existsPlan is the plan for a request whose object already exists at revision.
func existsPlan(key string, revision int64) meta.Txn {
	return meta.Txn{Guards: []meta.Guard{{Key: key, Revision: revision}}}
}

// absentPlan is the plan for deleting a pair that does not exist.
func absentPlan(key string) meta.Txn { return existsPlan(key, 0) }

// absentEverywherePlan is absentPlan for a deletion that all nodes must have seen. The newest change in c may be the one that removed the pair.
func absentEverywherePlan(c *Catalog, key string) meta.Txn {
	return meta.Txn{Guards: []meta.Guard{{Key: key}, {Revision: c.Newest}}}
}

// spreadGuarded waits until all nodes have seen the existing guarded objects. Another request may just have created them, and may still be
// waiting for that or have failed while waiting.
func (e *Editor) spreadGuarded(ctx context.Context, guards []meta.Guard) error {
	if e.Others == nil || len(guards) == 0 {
		return nil
	}
	newest := slices.MaxFunc(guards, func(a, b meta.Guard) int { return cmp.Compare(a.Revision, b.Revision) })
	return e.Others.Spread(ctx, newest.Revision, true)
}

// AwaitSpread waits until all nodes have seen a queue, so that it may be reported as existing.
func (e *Editor) AwaitSpread(ctx context.Context, q *Queue) error {
	if e.Others == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, editTime)
	defer cancel()
	if err := e.Others.Spread(ctx, q.Revision, true); err != nil {
		return unavailable(err)
	}
	return nil
}

// HasQueue reports whether a queue exists, whatever its properties, with the same guarantees as a declaration.
func (e *Editor) HasQueue(ctx context.Context, vhost, name string) (bool, error) {
	return e.has(ctx, func(c *Catalog) meta.Txn {
		if q := c.VHost(vhost).Queue(name); q != nil {
			return existsPlan(key(sectionQueue, vhost, name), q.Revision)
		}
		return meta.Txn{}
	})
}

// HasExchange is HasQueue for an exchange.
func (e *Editor) HasExchange(ctx context.Context, vhost, name string) (bool, error) {
	return e.has(ctx, func(c *Catalog) meta.Txn {
		if x := c.VHost(vhost).Exchange(name); x != nil && !c.doomed(x) {
			return existsPlan(x.key(), x.Revision)
		}
		return meta.Txn{}
	})
}

// has reports whether find returns the plan for an existing object.
func (e *Editor) has(ctx context.Context, find func(*Catalog) meta.Txn) (found bool, err error) {
	if len(find(e.Catalog()).Guards) == 0 {
		return false, nil
	}
	err = e.editInLine(ctx, nil, func(c *Catalog) (meta.Txn, error) {
		txn := find(c)
		found = len(txn.Guards) > 0
		return txn, nil
	})
	return found, err
}

// needsCertainSpread reports whether a node that has not seen a change may lose messages: those for a new object, or those that a cleared
// policy would drop. No other removal puts messages at risk.
func needsCertainSpread(ops []meta.Op) bool {
	if len(ops) == 1 && isPolicy(ops[0].Key) {
		return true
	}
	return slices.ContainsFunc(ops, func(o meta.Op) bool { return !o.Delete })
}

func isPolicy(key string) bool {
	section, _ := splitKey(key)
	return section == sectionPolicy || section == sectionOperator
}

// nearLimit is how close a count must be to its limit to be guarded. Further from the limit, nodes do not conflict with each other and etcd
// checks no key range.
const nearLimit = 16

// guardCount extends the guard of a new object whose limit allows room more, including this one: no other node may have created one since
// they were counted. Their keys begin with below and a slash.
func (e *Editor) guardCount(g meta.Guard, c *Catalog, room int64, below string) meta.Guard {
	if e.Others != nil && room <= nearLimit {
		g.Below, g.Read = below+"/", c.Revision
	}
	return g
}
