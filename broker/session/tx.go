package session

import (
	"bytes"
	"slices"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// transaction holds the messages that a channel has published since the last commit, already routed and encoded. owner: reader
type transaction struct {
	parts    []txPart
	groups   []uint64          // the groups that receive any of the parts
	answers  map[txAnswer]bool // expected for its messages
	returns  []byte            // basic.return frames
	replies  []pendingReply    // direct replies
	targets  map[uint64]string // names of the target queues, by id
	noted    *routing.Route    // the last route whose queues are among them
	refused  bool              // a message could not be routed
	messages int64             // published, excluding direct replies
	bytes    int               // of all parts
	claimed  int               // bytes claimed from the Transactions budget

	counts map[string]*stats.Counts // by exchange; they enter the statistics at the commit

	sequences sequences     // of its numbered messages
	previous  sequences     // of the commit before it, which may still fail the channel
	unsent    *queue.Unsent // precedes the messages in each group, unless it is nil
}

// txPart holds consecutive messages of a transaction.
type txPart struct {
	batches map[uint64]*queue.Batch // by group
	bytes   int                     // of the messages, with the spread of all but the first, so that others can share its runs
}

const (
	// txPartMost is the maximum number of message bytes in a part.
	txPartMost = 256 << 10
	// txWholeMost is the transaction size, in message bytes, up to which each group gets its share in one atomic batch. An entry blocks all
	// groups of a node while it is written and sent, so a larger transaction is submitted part by part.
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
	return &transaction{answers: map[txAnswer]bool{}, counts: map[string]*stats.Counts{}}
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

// claim reserves the memory that a message needs until the commit. A single transaction may use up to half of the pool. claim never waits,
// since the other transactions might be waiting too.
func (t *transaction) claim(budget *limits.Pool, messagesMax int, route *routing.Route, m *message.Message) *protocol.Error {
	if messagesMax > 0 && t.messages >= int64(messagesMax) {
		return protocol.PreconditionFailed("transaction has reached the maximum of %d uncommitted publishes", messagesMax)
	}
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

// forgetTransaction discards what the channel has published since the last commit, and releases its memory.
func (r *reader) forgetTransaction(c *channel) {
	if c.tx != nil {
		r.env.Budgets.Transactions.Add(-c.tx.claimed)
		r.unsentAll(c.tx.sequences)
		if c.failed.Load() {
			r.unsentAll(c.tx.previous)
		}
		c.tx = newTransaction()
		c.tally.pending.Store(0)
	}
}

// publish adds a message to the transaction.
func (t *transaction) publish(r *reader, c *channel, route *routing.Route, m *message.Message) {
	t.messages++
	if route.Unroutable && c.content.Mandatory {
		t.returns = r.appendReturn(t.returns, c, m)
		r.unsent(c.content.properties)
	}
	if route.Empty() {
		return
	}
	number := c.next
	c.next++
	t.note(r, route)
	size := m.Length()
	part := t.partFor(size)
	first := len(part.batches) == 0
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
		b.Share(!r.env.old())
		b.Publish(c.number, number, g.Queues, m)
		spread = b.Spread() - spread
		t.bytes += spread
		if !first {
			part.bytes += spread
		}
		t.take(&r.env.Budgets.Transactions, b.Len()-length+spread-size) // the list of queues may be larger than the message itself
		t.answers[txAnswer{g.Group, number}] = true
	}
}

// note records the names of a route's target queues.
func (t *transaction) note(r *reader, route *routing.Route) {
	if route == t.noted {
		return
	}
	t.noted = route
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

// pendingReply is a direct reply that waits for the commit, with its additional routing keys.
type pendingReply struct {
	message.Message
	more []string
}

// reply adds a direct reply to the transaction.
func (t *transaction) reply(m *message.Message, more []string) {
	t.replies = append(t.replies, pendingReply{more: more, Message: message.Message{
		RoutingKey: bytes.Clone(m.RoutingKey), Props: bytes.Clone(m.Props), Body: bytes.Clone(m.Body), Sealer: m.Sealer,
	}})
}

// lost returns the error for a commit whose target queue has been deleted meanwhile, or nil. The error closes the connection, or only the
// channel if the queue has been declared again or the node cannot tell.
func (t *transaction) lost(r *reader) (refusal *protocol.Error) {
	for id, name := range t.targets {
		if !r.exclusiveHere(r.catalog().QueueByID(id)) && !r.catchUp() {
			return partialCommitError()
		}
		if r.catalog().QueueByID(id) != nil {
			continue
		}
		if r.queue(name) == nil {
			return protocol.Errorf(protocol.CodeResourceError, `failed to deliver message: {not_found,{resource,<<"%s">>,queue,<<"%s">>}}`, r.vhost, name)
		}
		refusal = partialCommitError()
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
	c.tx = newTransaction()
	c.tally.pending.Store(0)
	if c.tx.previous = t.sequences; t.sequences.last > 0 {
		t.unsent = r.publisher.UnsentCommand()
	}
	if t.refused {
		r.fail(c, partialCommitError(), protocol.TxCommitID)
		return
	}
	if refusal := t.lost(r); refusal != nil {
		r.fail(c, refusal, protocol.TxCommitID)
		return
	}
	r.countCommitted(c, t)
	for i := range t.replies {
		r.env.Replies.Reply(r.vhost, &t.replies[i].Message, t.replies[i].more)
	}
	r.park(c)
	if t.inParts() {
		r.commitInParts(c, t)
		return
	}
	r.orderAfterPublishes(func(w *writer) { w.commit(c, t) })
}

// commitInParts submits the messages of a large transaction as fast as their groups accept them, as for any publisher.
func (r *reader) commitInParts(c *channel, t *transaction) {
	begun := make(chan *writerChannel, 1)
	r.orderAfterPublishes(func(w *writer) { begun <- w.beginCommit(c, t) })
	r.postOrders()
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
		err := t.parts[i].addTo(r.door, r.publisher.UnsentCommand())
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

// addTo adds the part to the open batches of its groups, behind unsent if that is not nil.
func (p *txPart) addTo(door *dispatch.Door, unsent *queue.Unsent) error {
	for id, batch := range p.batches {
		to, err := door.Backend(id)
		if err != nil {
			return err
		}
		if unsent != nil {
			to.Do(unsent)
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
