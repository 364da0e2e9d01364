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

// An etcd transaction takes milliseconds, however small it is. In a cluster, the common changes (Editor.independent) that are planned
// while one transaction is in flight are therefore batched into the next. Each is planned without seeing the others, as if it came from
// another node, so it joins a batch only if it shares no written key with them. If a batch fails, each of its changes is planned again and
// committed alone.

const (
	batchSize   = 120     // guards and ops per batch: etcd allows 128 of each, and an op may add a guard of its own
	memberBytes = 4 << 10 // the largest change that may join a batch
	// unseenMax is the maximum number of a node's ops that a plan cannot see: those of the batch in flight and of the next.
	unseenMax = 2 * batchSize
)

// errRetryAlone means that a change must be retried outside any batch.
var errRetryAlone = errors.New("the batch has failed")

// batch is a set of changes committed as one transaction.
type batch struct {
	keys map[string]bool // true: written, false: only guarded; owner: the holder of Editor.turn
	size int             // of the transaction; owner: the holder of Editor.turn

	mu      sync.Mutex // guards what follows
	members []batchMember
	closed  bool

	done chan struct{} // closed when the batch has ended and the fields below are set
	err  error
	// spread waits until all nodes have seen the batch. The key is the certain argument of Others.Spread.
	spread map[bool]func() error
}

// batchMember is a change in a batch.
type batchMember struct {
	ctx     context.Context // has a deadline
	planned *Catalog
	txn     meta.Txn
}

// batches are the unfinished batches: one in flight and one waiting for it. Owner: the holder of Editor.turn.
type batches []*batch

// forgetEnded drops finished batches. Call it before reading the Catalog, so that the Catalog includes their changes.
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

// overlap reports whether any of the batches overlaps txn.
func (list *batches) overlap(txn meta.Txn) bool {
	return slices.ContainsFunc(*list, func(b *batch) bool { return b.overlaps(txn) })
}

// batchable reports whether a plan based on c stays valid whatever this node does to other keys in the meantime.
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

// independent reports whether an op depends neither on the number of objects of its kind nor on their order.
func (e *Editor) independent(c *Catalog, op meta.Op) bool {
	const room = nearLimit * unseenMax // headroom below a limit, for as many nodes as nearLimit allows for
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
	case sectionUser, sectionPermission:
		return !op.Delete
	case sectionVHost, sectionOperator: // only of a new vhost
		return c.VHost(names[0]) == nil && (e.VHostLimit <= 0 || e.VHostLimit-int64(c.vhosts.Len()) > room)
	}
	return false
}

// Ordered reports whether the order in which the exchange's outgoing bindings are created matters.
func (x *Exchange) Ordered() bool { return x.routing.Ranked || x.Remembering() == matching.Remembers }

// join adds a change to a batch. It returns nil if the change must first wait for an unfinished batch.
func (e *Editor) join(m batchMember) *batch {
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

// overlaps reports whether txn writes a key that the batch uses, or uses a key that the batch writes.
func (b *batch) overlaps(txn meta.Txn) bool {
	return slices.ContainsFunc(txn.Guards, func(g meta.Guard) bool { return b.keys[g.Key] }) ||
		slices.ContainsFunc(txn.Ops, func(op meta.Op) bool { _, used := b.keys[op.Key]; return used })
}

// add adds a change unless the batch is full or in flight.
func (b *batch) add(m batchMember) bool {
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

// close closes the batch to further changes and returns the transaction for those whose callers are still waiting. first and last are the
// earliest and latest of their deadlines.
func (b *batch) close() (txn meta.Txn, first, last time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.members = slices.DeleteFunc(b.members, func(m batchMember) bool { return m.ctx.Err() != nil })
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

// commitBatch commits all changes of a batch or none.
func (e *Editor) commitBatch(b *batch) error {
	txn, first, last := b.close()
	if len(txn.Ops) == 0 {
		return errRetryAlone
	}
	ctx, cancel := context.WithDeadline(context.Background(), first)
	defer cancel()
	revision, err := e.send(ctx, parentsFirst(txn), nil)
	if err != nil && (len(b.members) > 1 || errors.Is(err, meta.ErrConflict)) {
		return errRetryAlone // one change may be at fault, and a full etcd still accepts deletions
	} else if err != nil {
		return err
	}
	for _, m := range b.members {
		e.report(m.ctx, m.planned, m.txn.Ops)
	}
	revision = e.sweepAfterCommit(ctx, revision)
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
	return ctx.Err() // a cancelled change may have been left out
}

type batchedKey struct{}

// WhenBatched returns a context whose changes call batched when they have joined a batch. After that, only a failure of the cluster or a
// concurrent change can get them refused.
func WhenBatched(ctx context.Context, batched func()) context.Context {
	return context.WithValue(ctx, batchedKey{}, batched)
}

// commitInBatch commits a change as part of a batch and waits until all nodes have seen it. again means that the change had to wait for
// another batch, which has ended, and must be planned again.
func (e *Editor) commitInBatch(m batchMember, durable func(error), leave func()) (again bool, err error) {
	ticket := e.commits.begin()
	defer e.commits.end(ticket, nil)
	b := e.join(m)
	if b == nil {
		return true, e.batches[0].await(m.ctx)
	}
	leave()
	if batched, is := m.ctx.Value(batchedKey{}).(func()); is {
		batched()
	}
	if err = b.await(m.ctx); err == nil {
		err = b.err
	}
	if err == nil {
		err = b.spread[needsCertainSpread(m.txn.Ops)]()
	}
	if err == nil && durable != nil {
		durable(nil)
	}
	return false, err
}
