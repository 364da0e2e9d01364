package topology

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/store/meta"
)

// A transaction of etcd takes milliseconds, however small it is. So in a cluster the changes of queues, exchanges and bindings that are planned
// while one transaction is under way go into the next together. Each is planned without seeing the others, as if it came from another node, and so
// it joins only if it shares no written key with them. If a batch fails, each of its changes is planned again and committed alone.

const (
	batchSize   = 120     // guards and ops of a batch: etcd takes 128 of each, and an op may bring a guard of its own
	memberBytes = 4 << 10 // the largest change that joins one
	// unseenMax is the most ops of a node that a plan does not see: those of the batch under way, and of the next.
	unseenMax = 2 * batchSize
)

// errAlone says that a change has to be made again, outside of any batch.
var errAlone = errors.New("the batch has failed")

// batch is changes that are committed as one transaction.
type batch struct {
	keys map[string]bool // that are guarded, or if true written; for who has the turn
	size int             // of its transaction; for who has the turn

	mu      sync.Mutex // guards what follows
	members []member
	closed  bool

	done chan struct{} // closed when it has ended, and what follows is set
	err  error
	// spread waits until all nodes know of the batch, by whether that has to be certain.
	spread map[bool]func() error
}

// member is a change in a batch.
type member struct {
	ctx     context.Context // has a deadline
	planned *Catalog
	txn     meta.Txn
}

// batches are those that have not ended: one under way, and one that waits for it. They belong to whoever has the turn.
type batches []*batch

// forgetEnded has to come before a look at the Catalog: that shows what the forgotten ones have done.
func (list *batches) forgetEnded() {
	*list = slices.DeleteFunc(*list, func(b *batch) bool {
		select {
		case <-b.done:
			return true
		default:
			return false
		}
	})
}

// overlap reports whether one of them overlaps a transaction.
func (list *batches) overlap(txn meta.Txn) bool {
	return slices.ContainsFunc(*list, func(b *batch) bool { return b.overlaps(txn) })
}

// batchable reports whether a plan that was made of c is right whatever else this node does meanwhile with other keys.
func (e *Editor) batchable(c *Catalog, txn meta.Txn) bool {
	if e.Others == nil || !e.finalised() || c.orphans.Len() > 0 || len(txn.Guards)+len(txn.Ops) > batchSize/4 {
		return false
	}
	bytes := 0
	for _, op := range txn.Ops {
		if bytes += len(op.Key) + len(op.Value); bytes > memberBytes || !e.independent(c, op) {
			return false
		}
	}
	return !slices.ContainsFunc(txn.Guards, func(g meta.Guard) bool { return g.Below != "" })
}

// independent tells that an op depends neither on how many of its kind there are, nor on their order.
func (e *Editor) independent(c *Catalog, op meta.Op) bool {
	const room = nearLimit * unseenMax // under a limit, for as many nodes as nearLimit allows for
	switch section, names := splitKey(op.Key); section {
	case sectionQueue:
		v := c.VHost(names[0])
		limit, limited := v.Limit("max-queues")
		return op.Delete || (!limited || limit-int64(v.QueueCount()) > room) && (e.QueueLimit <= 0 || e.QueueLimit-int64(c.byID.Len()) > room)
	case sectionExchange:
		return op.Delete || e.ExchangeLimit <= 0 || e.ExchangeLimit-c.exchangeCount() > room
	case sectionBinding:
		source := c.VHost(names[0]).Exchange(names[1])
		if op.Delete {
			return source != nil && (!source.AutoDelete || source.outgoing.Len() > unseenMax)
		}
		return !source.Ordered()
	}
	return false
}

// Ordered tells that it matters in which order bindings are made that begin at the exchange.
func (x *Exchange) Ordered() bool { return x.routing.Ranked || x.Remembering() == matching.Remembers }

// join puts a change into a batch. It gives nil if one that has not ended is in the way.
func (e *Editor) join(m member) *batch {
	if e.batches.overlap(m.txn) {
		return nil
	}
	var before *batch
	if n := len(e.batches); n > 0 {
		if before = e.batches[n-1]; before.add(m) {
			return before
		} else if n > 1 {
			return nil
		}
	}
	b := &batch{keys: map[string]bool{}, done: make(chan struct{})}
	b.add(m)
	e.batches = append(e.batches, b)
	go func() {
		if before != nil {
			<-before.done
		}
		b.err = e.commitBatch(b)
		close(b.done)
	}()
	return b
}

// overlaps reports whether a transaction writes what the batch uses, or uses what that writes.
func (b *batch) overlaps(txn meta.Txn) bool {
	return slices.ContainsFunc(txn.Guards, func(g meta.Guard) bool { return b.keys[g.Key] }) ||
		slices.ContainsFunc(txn.Ops, func(op meta.Op) bool { _, used := b.keys[op.Key]; return used })
}

// add takes a change, unless the batch is full or under way.
func (b *batch) add(m member) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	size := b.size + len(m.txn.Guards) + len(m.txn.Ops)
	if b.closed || size > batchSize {
		return false
	}
	b.members, b.size = append(b.members, m), size
	for _, g := range m.txn.Guards {
		b.keys[g.Key] = false
	}
	for _, op := range m.txn.Ops {
		b.keys[op.Key] = true
	}
	return true
}

// close takes no more changes, and gives the transaction of those that somebody still waits for. first and last are the earliest and the
// latest of their deadlines.
func (b *batch) close() (txn meta.Txn, first, last time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.members = slices.DeleteFunc(b.members, func(m member) bool { return m.ctx.Err() != nil })
	for i, m := range b.members {
		deadline, _ := m.ctx.Deadline()
		if i == 0 || deadline.Before(first) {
			first = deadline
		}
		if deadline.After(last) {
			last = deadline
		}
		txn.Guards, txn.Ops = append(txn.Guards, m.txn.Guards...), append(txn.Ops, m.txn.Ops...)
	}
	return txn, first, last
}

// commitBatch makes the changes of a batch, or none.
func (e *Editor) commitBatch(b *batch) error {
	txn, first, last := b.close()
	if len(txn.Ops) == 0 {
		return errAlone
	}
	ctx, cancel := context.WithDeadline(context.Background(), first)
	defer cancel()
	revision, err := e.send(ctx, decidingFirst(txn), nil)
	if err != nil && (len(b.members) > 1 || errors.Is(err, meta.ErrConflict)) {
		return errAlone // it may be the fault of one, and a full etcd still takes deletions
	} else if err != nil {
		return err
	}
	for _, m := range b.members {
		e.report(m.ctx, m.planned, m.txn.Ops)
	}
	revision = e.sweepBehind(ctx, revision)
	b.spread = map[bool]func() error{}
	for _, certain := range []bool{false, true} {
		b.spread[certain] = sync.OnceValue(func() error {
			ctx, cancel := context.WithDeadline(context.Background(), last)
			defer cancel()
			return e.Others.Spread(ctx, revision, certain)
		})
	}
	return nil
}

// await waits until the batch has ended.
func (b *batch) await(ctx context.Context) error {
	select {
	case <-b.done:
	case <-ctx.Done():
	}
	return ctx.Err() // a change that was given up may have been left out
}

// ride commits a change with a batch, and waits until all nodes know of it. again tells that another batch was in its way, and has ended.
func (e *Editor) ride(m member, durable func(error), leave func()) (again bool, err error) {
	ticket := e.commits.begin()
	defer e.commits.end(ticket, nil)
	b := e.join(m)
	if b == nil {
		return true, e.batches[0].await(m.ctx)
	}
	leave()
	if err = b.await(m.ctx); err == nil {
		err = b.err
	}
	if err == nil {
		err = b.spread[savesMessages(m.txn.Ops)]()
	}
	if err == nil && durable != nil {
		durable(nil)
	}
	return false, err
}
