package session

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// txAnswer identifies a group's answer for one message. The answer may be repeated after a leader change.
type txAnswer struct{ group, number uint64 }

// txAcks holds a channel's acknowledgements since the last commit. owner: writer
type txAcks struct {
	acks    []txAck
	tags    queue.Numbers // the tags that acks cover
	shown   txAckCounts
	answers int               // other answers that the commit waits for
	coming  map[txAnswer]bool // answers outstanding for its messages
	refused bool
	later   bool // acks wait until coming is empty
	done    func()
}

// txAckCounts is what statistics show of a transaction's acknowledgements.
type txAckCounts struct {
	settled, acked int    // deliveries; those among them that were not rejected
	below          uint64 // all lower tags are counted
}

type txAck struct {
	from, to uint64
	like     ack
}

// commit submits a transaction. Each group gets its messages in one batch, which is applied atomically. As in RabbitMQ, messages go before
// acknowledgements, so that requeued messages do not take their space in the queue.
func (w *writer) commit(ch *channel, t *transaction) {
	o := w.beginCommit(ch, t)
	if o == nil {
		return
	}
	for i := range t.parts {
		_ = t.parts[i].addTo(w.door, t.unsent) // beginCommit has checked that each group has a backend
	}
	if len(t.groups) == 0 || len(o.tx.acks) == 0 || len(t.groups) == 1 && o.settlesOnlyIn(t.groups[0]) {
		w.commitAcks(o, t.groups)
	} else {
		w.commitAcksLater(o)
	}
	if len(t.groups) > 0 {
		w.flush() // acks after these messages share their outcome: see queue.RejectNew
	}
}

// beginCommit registers the answers expected for a transaction's messages. It returns nil if the commit must not proceed.
func (w *writer) beginCommit(ch *channel, t *transaction) *writerChannel {
	o := w.open(ch)
	if o == nil {
		return nil
	}
	for _, to := range t.groups {
		if _, err := w.door.Backend(to); err != nil {
			refusal := *asRefusal(err)
			refusal.Method = protocol.TxCommitID
			w.refuse(&refusal)
			return nil
		}
	}
	o.tx.coming, o.tx.refused = t.answers, false
	w.closeSettling()
	w.out = append(w.out, t.returns...)
	return o
}

// settlesOnlyIn reports whether all messages that the transaction has acknowledged belong to group.
func (o *writerChannel) settlesOnlyIn(group uint64) bool {
	next := uint64(0) // a multiple ack starts at 0, and is checked from the end of the previous one
	for _, a := range o.tx.inOrder() {
		if a.to >= next && !o.unacked.All(max(a.from, next), a.to, func(d *delivered) bool { return d.consumer.group == group }) {
			return false
		}
		next = max(next, a.to+1)
	}
	return true
}

// commitAcksLater settles the acks only after all messages are stored, since no single batch can hold both. After a failure in between, the
// client's input is redelivered, rather than lost without the messages produced from it.
func (w *writer) commitAcksLater(o *writerChannel) {
	o.tx.later = true
	o.tx.done = func() {
		if !w.torn {
			w.commitAcks(o, nil)
			w.endCommits()
		}
	}
	o.tx.finish()
}

// commitPatience is how long teardown waits for the connection's commits.
const commitPatience = 3 * time.Second

// awaitCommits delays teardown while committed acks wait for their messages, and reports whether it does. The client has committed: without
// these acks, the work of a client that is killed at that moment would be done twice. After commitPatience the acks are dropped.
func (w *writer) awaitCommits(teardown func()) bool {
	if w.behindCommits != nil {
		return true
	}
	if !w.committing() || w.forgotten.Load() {
		return false
	}
	w.behindCommits = teardown
	time.AfterFunc(commitPatience, func() {
		w.box.order(func(w *writer) {
			for _, o := range w.channels {
				if o.tx != nil && o.tx.later {
					o.tx.later, o.tx.done = false, nil
				}
			}
			w.endCommits()
		})
	})
	return true
}

// committing reports whether any committed acks are waiting for their messages.
func (w *writer) committing() bool {
	for _, o := range w.channels {
		if o.tx != nil && o.tx.later && !o.left {
			return true
		}
	}
	return false
}

// endCommits resumes teardown once no commit is pending.
func (w *writer) endCommits() {
	if teardown := w.behindCommits; teardown != nil && !w.committing() {
		w.behindCommits = nil
		teardown()
	}
}

// commitAcks settles the transaction's acks, unless a message was rejected, and replies when all are applied. It requests an answer from
// each group that receives acks, except for those in confirming, which already answer for messages in the same batch.
func (w *writer) commitAcks(o *writerChannel, confirming []uint64) {
	o.tx.later, o.tx.answers = false, 1 // this function holds one count
	o.tx.done = func() {
		defer w.resume(o.channel)
		if o.tx.refused {
			w.refuseMethod(o, partialCommitError(), protocol.TxCommitID)
			return
		}
		w.replyOn(o, &protocol.TxCommitOk{})
	}
	w.closeSettling()
	told := slices.Clip(confirming)
	w.telling = func(to uint64) {
		if !slices.Contains(told, to) {
			told = append(told, to)
			o.tx.answers++
			w.awaitApplied(to, o.tx.answered)
		}
	}
	if acks := o.tx.forget(); !o.tx.refused {
		for i := range acks {
			w.take(o, acks[i].from, acks[i].to, &acks[i].like)
		}
	}
	w.closeSettling()
	w.telling = nil
	w.release(o)
	w.mark(o)
	o.tx.answered(1, false)
}

// awaitApplied calls answered once the group has committed or rejected the open batch. It adds a no-op command to get that answer: there is no consumer 0.
func (w *writer) awaitApplied(to uint64, answered func(count uint32, refused bool)) {
	request := w.request(func(e group.Event) { answered(1, e.Outcome == queue.Unavailable) })
	if !w.propose(to, &queue.Detach{Request: request}) {
		answered(1, true)
	}
}

// groupAnswered records a group's answer for messages of the commit.
func (t *txAcks) groupAnswered(by, first uint64, count uint32, refused bool) {
	for number := first; number < first+uint64(count) && len(t.coming) > 0; number++ {
		if a := (txAnswer{by, number}); t.coming[a] {
			delete(t.coming, a)
			t.refused = t.refused || refused
		}
	}
	t.finish()
}

// answered counts the other answers that a commit waits for.
func (t *txAcks) answered(count uint32, refused bool) {
	t.answers -= int(count)
	t.refused = t.refused || refused
	t.finish()
}

func (t *txAcks) finish() {
	if t.answers == 0 && len(t.coming) == 0 && t.done != nil {
		done := t.done
		t.done, t.coming = nil, nil
		done()
	}
}

// inOrder returns the acknowledgements sorted by first tag.
func (t *txAcks) inOrder() []txAck {
	return slices.SortedFunc(slices.Values(t.acks), func(a, b txAck) int { return cmp.Compare(a.from, b.from) })
}

// gaps yields the tag ranges that were not acknowledged, in order.
func (t *txAcks) gaps() iter.Seq2[uint64, uint64] {
	acks := t.inOrder()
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

// count counts the deliveries up to the tag to that a is the first to settle. It precedes add.
func (t *txAcks) count(unacked *ledger.Ledger[delivered], to uint64, a *ack) {
	n := 1
	if a.multiple {
		n = 0
		for tag := range unacked.Numbers(t.shown.below, to) {
			if !t.tags.Has(tag) {
				n++
			}
		}
		t.shown.below = to + 1
	}
	t.shown.settled += n
	if a.method == protocol.BasicAckID {
		t.shown.acked += n
	}
}

// add records that the tags from..to were acknowledged.
func (t *txAcks) add(from, to uint64, a *ack) {
	t.tags.AddSpan(from, to)
	if n := len(t.acks); n > 0 && t.acks[n-1].to+1 == from && t.acks[n-1].like.alike(a) {
		t.acks[n-1].to = to
		return
	}
	t.acks = append(t.acks, txAck{from: from, to: to, like: *a})
}

// forget returns the acknowledgements and clears them.
func (t *txAcks) forget() []txAck {
	acks := t.acks
	t.acks, t.tags, t.shown = nil, queue.Numbers{}, txAckCounts{}
	return acks
}
