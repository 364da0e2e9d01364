package dispatch

import (
	"sync/atomic"

	"github.com/warrenmq/warren/broker/queue"
)

// A producer that numbers its messages may resend a refused one after later ones. A queue that has received the later ones must know that
// the earlier one never arrived, or it would drop it as a duplicate. Before the next message, each group is therefore told which numbers
// the session has rejected without any group seeing them.

// unsent is the sequence numbers that were rejected.
type unsent struct {
	queue.Numbers
	version int         // how often they changed
	highest uint64      // of the numbers that were published
	lost    atomic.Bool // see Lost
}

// unsentMost is how many spans of numbers a session remembers. Beyond that, spans are merged: an accepted message between them is
// duplicated if it is resent, but nothing is lost.
const unsentMost = 64

// Unsent records that a numbered message was rejected before it reached one or all of its groups.
func (d *Door) Unsent(sequence uint64) {
	if !d.unsent.Has(sequence) {
		d.UnsentSpan(sequence, sequence)
	}
}

// UnsentSpan is Unsent for the numbers first..last. It does no harm if a queue has some of them.
func (d *Door) UnsentSpan(first, last uint64) {
	d.unsent.AddSpan(first, last)
	d.unsent.Limit(unsentMost)
	d.unsent.version++
}

// Lost records that a submitted batch was lost with its group. It may have had any number so far. It may be called from any goroutine.
func (d *Door) Lost() { d.unsent.lost.Store(true) }

func (d *Door) noteLost() {
	if u := &d.unsent; u.lost.Swap(false) && u.highest > 0 {
		d.UnsentSpan(1, u.highest)
	}
}

// UnsentCommand returns the command that must precede numbered messages which bypass Publish; nil if there is none.
func (p *Publisher) UnsentCommand() *queue.Unsent {
	p.noteLost()
	if p.unsent.version == 0 || p.Old != nil && p.Old() {
		return nil
	}
	return &queue.Unsent{Numbers: p.unsent.Clone()}
}

// unpublished records the messages of a refused batch. The queue.Unsent and queue.Identify in that batch must be sent again.
func (d *Door) unpublished(l *Backend, data []byte) error {
	l.told, l.identified = 0, false
	return queue.Sequences(data, d.Unsent)
}

// tellUnsent sends the rejected numbers to a group before a numbered message, if they have changed.
func (d *Door) tellUnsent(l *Backend, sequence uint64) {
	d.noteLost()
	d.unsent.highest = max(d.unsent.highest, sequence)
	if l.told != d.unsent.version {
		l.told = d.unsent.version
		l.Do(&queue.Unsent{Numbers: d.unsent.Clone()})
	}
}
