package session

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// txAnswer is what a group says of a message: once, or again after a change of leader.
type txAnswer struct{ group, number uint64 }

// txAcks is what a channel acknowledged since the last commit. owner: writer
type txAcks struct {
	acks    []txAck
	tags    queue.Numbers     // of these
	answers int               // that the commit waits for,
	coming  map[txAnswer]bool // beside these for its messages
	refused bool
	later   bool // acks wait for coming
	done    func()
}

type txAck struct {
	from, to uint64
	like     ack
}

// commit hands in what the transaction holds. Each group gets its messages in one batch, which takes effect as a whole. As in RabbitMQ, messages
// come before acknowledgements: what is given back takes no room from them.
func (w *writer) commit(ch *channel, t *transaction) {
	o := w.beginCommit(ch, t)
	if o == nil {
		return
	}
	for i := range t.parts {
		_ = t.parts[i].addTo(w.door) // there is a way to each group
	}
	if len(t.groups) == 0 || len(o.tx.acks) == 0 || len(t.groups) == 1 && o.settlesOnlyIn(t.groups[0]) {
		w.commitAcks(o, t.groups)
	} else {
		w.commitAcksLater(o)
	}
	if len(t.groups) > 0 {
		w.flush() // acknowledgements behind these messages share their fate: see queue.RejectNew
	}
}

// beginCommit expects the answers for the messages of a transaction. It gives nil if nothing of it is to be done.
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

// settlesOnlyIn reports whether all that the transaction has acknowledged is of one group.
func (o *writerChannel) settlesOnlyIn(group uint64) bool {
	next := uint64(0) // an acknowledgement of several begins at 0, and is looked at from where the one before has ended
	for _, a := range o.tx.inOrder() {
		if a.to >= next && !o.unacked.All(max(a.from, next), a.to, func(d *delivered) bool { return d.consumer.group == group }) {
			return false
		}
		next = max(next, a.to+1)
	}
	return true
}

// commitAcksLater settles only when all messages are kept, since no one batch can hold both. After a failure in between, what the client
// has worked on comes again: it is not gone without what was made of it.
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

// commitPatience is how long the end of a connection waits for its commits.
const commitPatience = 3 * time.Second

// awaitCommits holds teardown back while acknowledgements wait for messages, and tells whether it does. The client has committed: without
// them, a worker that is killed just then would do its work twice. If that takes too long, they are dropped.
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

// committing reports whether some acknowledgements wait for messages.
func (w *writer) committing() bool {
	for _, o := range w.channels {
		if o.tx != nil && o.tx.later && !o.left {
			return true
		}
	}
	return false
}

// endCommits lets teardown go on if it waits for nothing any more.
func (w *writer) endCommits() {
	if teardown := w.behindCommits; teardown != nil && !w.committing() {
		w.behindCommits = nil
		teardown()
	}
}

// commitAcks settles what the transaction has acknowledged, unless a message was refused, and answers when all is done. Each group that is told
// of something answers; those in confirming do so anyway, for messages in the same batch.
func (w *writer) commitAcks(o *writerChannel, confirming []uint64) {
	o.tx.later, o.tx.answers = false, 1 // 1 is for this function
	o.tx.done = func() {
		defer w.resume(o.channel)
		if o.tx.refused {
			w.refuseMethod(o, partial(), protocol.TxCommitID)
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
	w.mark(o)
	o.tx.answered(1, false)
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
		t.done, t.coming = nil, nil
		done()
	}
}

// inOrder returns the acknowledgements by their first tags.
func (t *txAcks) inOrder() []txAck {
	return slices.SortedFunc(slices.Values(t.acks), func(a, b txAck) int { return cmp.Compare(a.from, b.from) })
}

// gaps returns the tags that lie outside of what was acknowledged, in order.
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

// add notes that the tags from..to were acknowledged.
func (t *txAcks) add(from, to uint64, a *ack) {
	t.tags.AddSpan(from, to)
	if n := len(t.acks); n > 0 && t.acks[n-1].to+1 == from && t.acks[n-1].like.alike(a) {
		t.acks[n-1].to = to
		return
	}
	t.acks = append(t.acks, txAck{from: from, to: to, like: *a})
}

// forget returns what was acknowledged, and begins anew.
func (t *txAcks) forget() []txAck {
	acks := t.acks
	t.acks, t.tags = nil, queue.Numbers{}
	return acks
}
