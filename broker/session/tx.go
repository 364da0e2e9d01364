package session

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/protocol"
)

// transaction is what a channel published since the last commit: routed already, encoded already. owner: reader
type transaction struct {
	batches  map[uint64]*queue.Batch // by group
	answers  map[txAnswer]bool       // that come for its messages
	returns  []byte                  // frames
	replies  []message.Message       // direct replies
	targets  map[uint64]string       // the names of the queues that it goes to
	refused  bool                    // a message could not be routed
	messages int64                   // that were published, but for direct replies
	claimed  int                     // of the budget for transactions
}

// txAnswer is what a group says of a message: once, or again after a change of leader.
type txAnswer struct{ group, number uint64 }

// txAcks is what a channel acknowledged since the last commit. owner: writer
type txAcks struct {
	acks    []txAck
	answers int               // that the commit waits for,
	coming  map[txAnswer]bool // beside these for its messages
	refused bool
	done    func(refused bool)
}

type txAck struct {
	from, to uint64
	like     ack
}

func newTransaction() *transaction {
	return &transaction{batches: map[uint64]*queue.Batch{}, answers: map[txAnswer]bool{}}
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

// transactionMost is how large a transaction may be, whatever memory there is: what it has for a group is written as a whole, and no write may
// have 4 GiB.
const transactionMost = 1 << 30

// claim takes the memory that a message needs until the commit. One that is alone may have half of what there is for all of them.
// Nobody waits for others here: these may be waiting as well.
func (t *transaction) claim(budget *limits.Pool, route *routing.Route, m *message.Message) *protocol.Error {
	size := m.Length() * max(len(route.Groups), 1)
	if left := min(budget.Left(), transactionMost); t.claimed+size > left {
		return protocol.PreconditionFailed("the transaction has %d bytes, and there is memory for %d at the moment: commit sooner", t.claimed+size, left)
	}
	t.claimed += size
	budget.Add(size)
	return nil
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
	for i := range route.Groups {
		g := &route.Groups[i]
		b := t.batches[g.Group]
		if b == nil {
			b = &queue.Batch{}
			t.batches[g.Group] = b
		}
		b.CountElsewhere(i > 0 && r.door.Counting())
		b.Publish(c.number, number, g.Queues, m)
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
	r.before(func(w *writer) { w.commit(c, t) })
}

func (r *reader) txRollback(c *channel) {
	if c.tx == nil {
		r.fail(c, protocol.PreconditionFailed("channel is not transactional"), protocol.TxRollbackID)
		return
	}
	r.forgetTransaction(c)
	r.order(func(w *writer) {
		if o := w.channel(c.number); o != nil && o.tx != nil {
			o.tx.acks = nil
			w.mark(o)
		}
		w.reply(c.number, &protocol.TxRollbackOk{})
	})
}

// commit hands in what the transaction holds: for each group in one batch, which takes effect as a whole. As in RabbitMQ, its messages come
// before its acknowledgements: what it gives back takes no room from them.
func (w *writer) commit(ch *channel, t *transaction) {
	o := w.open(ch)
	if o == nil {
		return
	}
	for to := range t.batches { // of which there is no way to one nothing is done
		if _, err := w.door.Backend(to); err != nil {
			refusal := *asRefusal(err)
			refusal.Method = protocol.TxCommitID
			w.refuse(&refusal)
			return
		}
	}
	o.tx.answers, o.tx.coming, o.tx.refused = 1, t.answers, false // 1 is for this function
	o.tx.done = func(refused bool) {
		defer w.resume(o.channel)
		if refused {
			w.refuseMethod(o, partial(), protocol.TxCommitID)
			return
		}
		w.replyOn(o, &protocol.TxCommitOk{})
	}
	w.closeSettling()
	w.out = append(w.out, t.returns...)
	for id, batch := range t.batches {
		if to, err := w.door.Backend(id); err == nil {
			to.DoAll(batch.Bytes())
		}
	}
	w.commitAcks(o, t)
	o.tx.answered(1, false)
}

// commitAcks settles what the transaction has acknowledged. Each group that is told of something answers.
func (w *writer) commitAcks(o *writerChannel, t *transaction) {
	acks, told := o.tx.acks, map[uint64]bool{}
	o.tx.acks = nil
	w.mark(o)
	w.telling = func(to uint64) {
		if !told[to] && t.batches[to] == nil { // else the confirms of its messages say it: it is all one batch
			told[to] = true
			o.tx.answers++
			w.awaitApplied(to, o.tx.answered)
		}
	}
	for i := range acks {
		w.take(o, acks[i].from, acks[i].to, &acks[i].like)
	}
	w.closeSettling()
	w.telling = nil
}

// awaitApplied lets a group answer once the open batch is in its log for good, or refused. What it answers is a command without
// effect: there is no consumer 0.
func (w *writer) awaitApplied(to uint64, answered func(count uint32, refused bool)) {
	request := w.request(func(e group.Event) { answered(1, e.Outcome == queue.Unavailable) })
	if !w.propose(to, &queue.Detach{Request: request}) {
		answered(1, true)
	}
}

// kept notes what a group says of messages of the commit.
func (t *txAcks) kept(by, first uint64, count uint32, refused bool) {
	for number := first; number < first+uint64(count) && len(t.coming) > 0; number++ {
		if a := (txAnswer{by, number}); t.coming[a] {
			delete(t.coming, a)
			t.refused = t.refused || refused
		}
	}
	t.finish()
}

// answered counts what else a commit waits for.
func (t *txAcks) answered(count uint32, refused bool) {
	t.answers -= int(count)
	t.refused = t.refused || refused
	t.finish()
}

func (t *txAcks) finish() {
	if t.answers == 0 && len(t.coming) == 0 && t.done != nil {
		done := t.done
		t.done = nil
		done(t.refused)
	}
}

// gaps gives the tags that lie outside of what was acknowledged, in order.
func (t *txAcks) gaps() iter.Seq2[uint64, uint64] {
	acks := slices.SortedFunc(slices.Values(t.acks), func(a, b txAck) int { return cmp.Compare(a.from, b.from) })
	return func(yield func(from, to uint64) bool) {
		next := uint64(0)
		for i := range acks {
			if acks[i].from > next && !yield(next, acks[i].from-1) {
				return
			}
			next = max(next, acks[i].to+1)
		}
		yield(next, queue.Everything)
	}
}

// add notes that the tags from..to were acknowledged.
func (t *txAcks) add(from, to uint64, a *ack) {
	if n := len(t.acks); n > 0 && t.acks[n-1].to+1 == from && t.acks[n-1].like.alike(a) {
		t.acks[n-1].to = to
		return
	}
	t.acks = append(t.acks, txAck{from: from, to: to, like: *a})
}

// has tells whether a tag was acknowledged in the transaction already.
func (t *txAcks) has(tag uint64) bool {
	for i := range t.acks {
		if tag >= t.acks[i].from && tag <= t.acks[i].to {
			return true
		}
	}
	return false
}
