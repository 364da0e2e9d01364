package topology

import (
	"cmp"
	"context"
	"slices"

	"github.com/warrenmq/warren/store/meta"
)

// Where other nodes change the metadata too, somebody may ask for what is there already, or refer to what is not there any more. Whoever answers
// that goes by the newest metadata, and what he says is there, is there for everybody: as if he had made it himself.

// Others are the other nodes that change the metadata.
type Others interface {
	// Newest waits until this node has heard of everything that anybody was told is done. An error says that this cannot be known.
	Newest(ctx context.Context) error
	// Spread waits until nobody goes by anything older than a revision that this node has heard of. Unless that has to be certain, it takes a
	// second at most, and does not fail.
	Spread(ctx context.Context, revision int64, certain bool) error
}

// CatchUp waits until the Catalog has everything that anybody was told is done.
func (e *Editor) CatchUp(ctx context.Context) error {
	if e.Others == nil {
		return nil
	}
	if err := e.Others.Newest(ctx); err != nil {
		return unavailable(err)
	}
	return nil
}

// there is the plan of somebody who wants what is there already, since a revision.
func there(key string, revision int64) meta.Txn {
	return meta.Txn{Guards: []meta.Guard{{Key: key, Revision: revision}}}
}

// notThere is the plan of somebody who wants a pair gone that is not there.
func notThere(key string) meta.Txn { return there(key, 0) }

// missing is notThere where all nodes have to know it. The newest change of c may have removed the pair.
func missing(c *Catalog, key string) meta.Txn {
	return meta.Txn{Guards: []meta.Guard{{Key: key}, {Revision: c.Newest}}}
}

// spreadGuarded waits until all nodes know of what is there already: it may have been made just now, by somebody who waits for the same or
// was refused for want of it.
func (e *Editor) spreadGuarded(ctx context.Context, guards []meta.Guard) error {
	if e.Others == nil || len(guards) == 0 {
		return nil
	}
	newest := slices.MaxFunc(guards, func(a, b meta.Guard) int { return cmp.Compare(a.Revision, b.Revision) })
	return e.Others.Spread(ctx, newest.Revision, true)
}

// AwaitSpread waits until all nodes know of a queue, so that it may be said to be there.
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

// HasQueue reports whether a queue is there, as surely as its declaration would, and whatever it is like.
func (e *Editor) HasQueue(ctx context.Context, vhost, name string) (bool, error) {
	return e.has(ctx, func(c *Catalog) meta.Txn {
		if q := c.VHost(vhost).Queue(name); q != nil {
			return there(key(sectionQueue, vhost, name), q.Revision)
		}
		return meta.Txn{}
	})
}

// HasExchange is HasQueue for an exchange.
func (e *Editor) HasExchange(ctx context.Context, vhost, name string) (bool, error) {
	return e.has(ctx, func(c *Catalog) meta.Txn {
		if x := c.VHost(vhost).Exchange(name); x != nil && !c.leaves(x) {
			return there(x.key(), x.Revision)
		}
		return meta.Txn{}
	})
}

// has reports whether find gives the plan for something that is there.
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

// savesMessages reports whether a node may lose messages for want of a change: those for something that is added, or those that a cleared
// policy drops. None is for anything else that is removed.
func savesMessages(ops []meta.Op) bool {
	if len(ops) == 1 && isPolicy(ops[0].Key) {
		return true
	}
	return slices.ContainsFunc(ops, func(o meta.Op) bool { return !o.Delete })
}

func isPolicy(key string) bool {
	section, _ := splitKey(key)
	return section == sectionPolicy || section == sectionOperator
}

// nearLimit is how close to a limit a count has to be for its guard. Further away nodes do not hold each other up, and etcd looks at no range of keys.
const nearLimit = 16

// counted extends the guard of something new whose limit lets in room more, this one included: no other node has made one since they were
// counted. Their keys begin with below and a slash.
func (e *Editor) counted(g meta.Guard, c *Catalog, room int64, below string) meta.Guard {
	if e.Others != nil && room <= nearLimit {
		g.Below, g.Read = below+"/", c.Revision
	}
	return g
}
