package dispatch

import (
	"maps"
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
	doubted uint64      // highest, at the last doubtPublished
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

// doubtPublished records that any message so far may be missing from its queues.
func (d *Door) doubtPublished() {
	if u := &d.unsent; u.highest > u.doubted {
		u.doubted = u.highest
		d.UnsentSpan(1, u.highest)
	}
}

// UnsentCommand returns the command that must precede numbered messages which bypass Publish; nil if there is none.
func (p *Publisher) UnsentCommand() *queue.Unsent {
	p.doubtPublished() // they may yet be refused, or be overtaken on their way
	if p.unsent.version == 0 || p.old() {
		return nil
	}
	return &queue.Unsent{Numbers: p.unsent.Clone()}
}

// unpublished records the messages of a refused batch. The queue.Unsent and queue.Identify in that batch must be sent again.
func (d *Door) unpublished(l *Backend, data []byte) error {
	l.told, l.identified = 0, false
	return queue.Sequences(data, d.Unsent)
}

// metSpare is how many deleted queues a Publisher remembers, in addition to as many as existed.
const metSpare = 64

// meet notes the queues of a numbered message. A new one may replace a queue that has refused earlier numbers, which only that one knew.
func (p *Publisher) meet(queues []queue.ID) {
	for _, id := range queues {
		if p.met[id] {
			continue
		}
		if p.met == nil {
			p.met = map[queue.ID]bool{}
		}
		if len(p.met) >= 2*p.metAlive+metSpare {
			c := p.catalog()
			maps.DeleteFunc(p.met, func(id queue.ID, _ bool) bool { return c.QueueByID(uint64(id)) == nil })
			p.metAlive = len(p.met)
		}
		p.met[id] = true
		p.doubtPublished()
	}
}

// tellUnsent sends the rejected numbers to a group before a numbered message, if they have changed.
func (d *Door) tellUnsent(l *Backend, sequence uint64) {
	if d.unsent.lost.Swap(false) {
		d.doubtPublished()
	}
	d.unsent.highest = max(d.unsent.highest, sequence)
	if l.told != d.unsent.version {
		l.told = d.unsent.version
		l.Do(&queue.Unsent{Numbers: d.unsent.Clone()})
	}
}
