package session

import (
	"bytes"
	"slices"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/protocol"
)

// transaction is what a channel published since the last commit: routed already, encoded already. owner: reader
type transaction struct {
	parts    []txPart
	groups   []uint64          // that get some of these
	answers  map[txAnswer]bool // that come for its messages
	returns  []byte            // frames
	replies  []message.Message // direct replies
	targets  map[uint64]string // the names of the queues that it goes to
	refused  bool              // a message could not be routed
	messages int64             // that were published, but for direct replies
	bytes    int               // of all parts
	claimed  int               // of the budget for transactions
}

// txPart is messages of a transaction that follow each other.
type txPart struct {
	batches map[uint64]*queue.Batch // by group
	bytes   int                     // of the messages, with their spread
}

const (
	// txPartMost is how many bytes of messages share a part.
	txPartMost = 256 << 10
	// txWholeMost is up to how many bytes of messages each group gets its share of a transaction in one batch, which takes effect as a whole.
	// One entry holds up all groups of a node while it is written and sent, so more is handed in part by part.
	txWholeMost = 16 << 20
)

// inParts reports whether the transaction is too large for one batch.
func (t *transaction) inParts() bool { return t.bytes > txWholeMost && len(t.parts) > 1 }

// partFor returns the part for the next message.
func (t *transaction) partFor(size int) *txPart {
	if n := len(t.parts); n == 0 || t.parts[n-1].bytes+size > txPartMost {
		t.parts = append(t.parts, txPart{batches: map[uint64]*queue.Batch{}})
	}
	part := &t.parts[len(t.parts)-1]
	part.bytes += size
	t.bytes += size
	return part
}

func newTransaction() *transaction {
	return &transaction{answers: map[txAnswer]bool{}}
}

func (r *reader) txSelect(c *channel) {
	if c.confirm {
		r.fail(c, protocol.PreconditionFailed("cannot switch from confirm to tx mode"), protocol.TxSelectID)
		return
	}
	if c.tx == nil {
		c.tx = newTransaction()
		c.tally.transactional.Store(true)
	}
	r.order(func(w *writer) {
		if o := w.channel(c.number); o != nil && o.tx == nil {
			o.tx = &txAcks{}
		}
		w.reply(c.number, &protocol.TxSelectOk{})
	})
}

// claim takes the memory that a message needs until the commit. One that is alone may have half of what there is for all of them.
// Nobody waits for others here: these may be waiting as well.
func (t *transaction) claim(budget *limits.Pool, route *routing.Route, m *message.Message) *protocol.Error {
	size := m.Length() * max(len(route.Groups), 1)
	if left := budget.Left(); t.claimed+size > left {
		return protocol.PreconditionFailed("the transaction has %d bytes, and there is memory for %d at the moment: commit sooner", t.claimed+size, left)
	}
	t.take(budget, size)
	return nil
}

func (t *transaction) take(budget *limits.Pool, size int) {
	t.claimed += size
	budget.Add(size)
}

// forgetTransaction gives back the memory for what the channel has published since the last commit.
func (r *reader) forgetTransaction(c *channel) {
	if c.tx != nil {
		r.env.Budgets.Transactions.Add(-c.tx.claimed)
		c.tx = newTransaction()
		c.tally.pending.Store(0)
	}
}

// publish notes a message for the commit.
func (t *transaction) publish(r *reader, c *channel, route *routing.Route, m *message.Message) {
	t.messages++
	if route.Unroutable && c.content.Mandatory {
		t.returns = r.appendReturn(t.returns, c, m)
	}
	if route.Empty() {
		return
	}
	number := c.next
	c.next++
	t.note(r, route)
	size := m.Length()
	part := t.partFor(size)
	for i := range route.Groups {
		g := &route.Groups[i]
		b := part.batches[g.Group]
		if b == nil {
			b = &queue.Batch{}
			part.batches[g.Group] = b
			if !slices.Contains(t.groups, g.Group) {
				t.groups = append(t.groups, g.Group)
			}
		}
		length, spread := b.Len(), b.Spread()
		b.CountElsewhere(i > 0 && r.door.Counting())
		b.Publish(c.number, number, g.Queues, m)
		spread = b.Spread() - spread
		part.bytes, t.bytes = part.bytes+spread, t.bytes+spread
		t.take(&r.env.Budgets.Transactions, b.Len()-length+spread-size) // its queues may take more than a message itself
		t.answers[txAnswer{g.Group, number}] = true
	}
}

// note keeps the names of the queues on a route.
func (t *transaction) note(r *reader, route *routing.Route) {
	if t.targets == nil {
		t.targets = map[uint64]string{}
	}
	for i := range route.Groups {
		for _, id := range route.Groups[i].Queues {
			if q := r.catalog().QueueByID(uint64(id)); q != nil {
				t.targets[uint64(id)] = q.Name
			}
		}
	}
}

// reply notes a direct reply for the commit.
func (t *transaction) reply(m *message.Message) {
	t.replies = append(t.replies, message.Message{
		RoutingKey: bytes.Clone(m.RoutingKey), Props: bytes.Clone(m.Props), Body: bytes.Clone(m.Body), Sealer: m.Sealer,
	})
}

// lost is the refusal of a commit to a queue that has been deleted meanwhile. It ends the connection, or only the channel if the queue has been
// declared anew, or if the node cannot tell.
func (t *transaction) lost(r *reader) (refusal *protocol.Error) {
	for id, name := range t.targets {
		if !r.exclusiveHere(r.catalog().QueueByID(id)) && !r.catchUp() {
			return partial()
		}
		if r.catalog().QueueByID(id) != nil {
			continue
		}
		if r.queue(name) == nil {
			return protocol.Errorf(protocol.CodeResourceError, `failed to deliver message: {not_found,{resource,<<"%s">>,queue,<<"%s">>}}`, r.vhost, name)
		}
		refusal = partial()
	}
	return refusal
}

func (r *reader) txCommit(c *channel) {
	if c.tx == nil {
		r.fail(c, protocol.PreconditionFailed("channel is not transactional"), protocol.TxCommitID)
		return
	}
	t := c.tx
	defer r.env.Budgets.Transactions.Add(-t.claimed)
	t.claimed = 0
	r.forgetTransaction(c)
	if t.refused {
		r.fail(c, partial(), protocol.TxCommitID)
		return
	}
	if refusal := t.lost(r); refusal != nil {
		r.fail(c, refusal, protocol.TxCommitID)
		return
	}
	for i := range t.replies {
		r.env.Replies.Reply(r.vhost, &t.replies[i])
	}
	r.park(c)
	if t.inParts() {
		r.commitInParts(c, t)
		return
	}
	r.before(func(w *writer) { w.commit(c, t) })
}

// commitInParts hands in the messages of a large transaction as fast as their groups take them, like those of any publisher.
func (r *reader) commitInParts(c *channel, t *transaction) {
	begun := make(chan *writerChannel, 1)
	r.before(func(w *writer) { begun <- w.beginCommit(c, t) })
	r.endBurst()
	var o *writerChannel
	r.awaitWriter(func() {
		select {
		case o = <-begun:
		case <-r.torn:
		}
	})
	if o == nil {
		return
	}
	for i := range t.parts {
		if !r.door.Wait() {
			return
		}
		err := t.parts[i].addTo(r.door)
		if err == nil {
			err = r.door.Flush()
		}
		if err != nil {
			r.refuse(asRefusal(err), protocol.TxCommitID)
			return
		}
		t.parts[i] = txPart{}
	}
	r.order(func(w *writer) {
		if w.open(c) != nil {
			w.commitAcksLater(o)
		}
	})
}

// addTo adds the part to the open batches of its groups.
func (p *txPart) addTo(door *dispatch.Door) error {
	for id, batch := range p.batches {
		to, err := door.Backend(id)
		if err != nil {
			return err
		}
		to.DoAll(batch)
	}
	return nil
}

func (r *reader) txRollback(c *channel) {
	if c.tx == nil {
		r.fail(c, protocol.PreconditionFailed("channel is not transactional"), protocol.TxRollbackID)
		return
	}
	r.forgetTransaction(c)
	r.order(func(w *writer) {
		if o := w.channel(c.number); o != nil && o.tx != nil {
			o.tx.forget()
			w.mark(o)
		}
		w.reply(c.number, &protocol.TxRollbackOk{})
	})
}
