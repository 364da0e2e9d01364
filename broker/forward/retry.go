package forward

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
)

// Refused letters wait for retryPause. In each retry round a full target accepts only as much as it can hold, however fast its consumers
// are. The pause therefore halves, at most retryHalvings times, while a round places retryGain letters, and doubles again while retries are
// wasted.
const (
	retryPause    = time.Second
	retryHalvings = 6
	retryGain     = flightMax / 4
)

// pace controls how often the letters of an outbox are retried.
type pace struct {
	placed   int // letters placed since the last pause
	halvings int
}

// next returns the pause before the next round.
func (p *pace) next() time.Duration {
	if p.placed >= retryGain {
		p.halvings = min(p.halvings+1, retryHalvings)
	} else {
		p.halvings = max(p.halvings-1, 0)
	}
	p.placed = 0
	return retryPause >> p.halvings
}

// scheduleRetry sets a refused letter aside for the next retry round.
func (f *Forwarder) scheduleRetry(id queue.ID, o *outbox, number uint64) {
	o.stuck[number] = true
	if o.refused == 0 {
		f.noteRefused(id, o, number)
	}
	if !o.waiting {
		f.pause(id, o)
	}
}

// noteRefused records which letter of an outbox was refused, for Refused to report.
func (f *Forwarder) noteRefused(id queue.ID, o *outbox, number uint64) {
	if o.refused == number {
		return
	}
	o.refused = number
	f.mu.Lock()
	defer f.mu.Unlock()
	if number == 0 {
		delete(f.refused, id)
	} else {
		f.refused[id] = number
	}
}

// Refused returns the number of a refused letter in a queue's outbox that is still being retried, 0 if there is none.
func (f *Forwarder) Refused(id queue.ID) (number uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.refused[id]
}

// pause schedules the next retry round.
func (f *Forwarder) pause(id queue.ID, o *outbox) {
	o.waiting, o.tried = true, 0
	time.AfterFunc(o.pace.next(), func() { f.updateInbox(func() { f.retries = append(f.retries, id) }) })
}

// fetchStuck requests some of the letters that were set aside, in number order.
func (f *Forwarder) fetchStuck(id queue.ID) {
	o := f.outbox(id)
	f.line = append(f.line, request{queue: id, of: o, from: o.tried + 1, most: loadMax, again: maps.Clone(o.stuck)})
}

// sendAgain republishes refused letters, and requests the next ones. A requested letter that is missing has been purged from the outbox.
func (f *Forwarder) sendAgain(o *outbox, b *batch) {
	last := uint64(queue.Everything)
	if n := len(b.letters); b.more && n > 0 {
		last = b.letters[n-1].Number
	} else if b.more {
		last = o.tried // nothing could be read: the next round retries
	}
	for number := range b.again {
		if number > o.tried && number <= last {
			delete(o.stuck, number)
		}
	}
	o.tried = last
	for i := range b.letters {
		f.begin(o, &b.from, &b.letters[i])
	}
	f.propose(o)
	if _, flies := o.flight[o.refused]; !flies && !o.stuck[o.refused] { // it was purged
		f.noteRefused(b.from.ID, o, 0)
	}
	if b.more && len(b.letters) > 0 {
		f.fetchStuck(b.from.ID)
		return
	}
	maps.DeleteFunc(o.earlier, func(number uint64, _ attempts) bool { // of purged letters
		_, flies := o.flight[number]
		return !flies && !o.stuck[number]
	})
	o.waiting = false
	if len(o.stuck) > 0 {
		f.pause(b.from.ID, o)
	}
	f.fetch(b.from.ID)
}

// apartMax is how many parts a retry has for the queues of one group that can refuse it. Each is a copy in the group's log.
const apartMax = 8

// attempts is what the refused publishes of a letter have achieved.
type attempts struct {
	count uint
	had   []queue.ID // the queues that are known to have it
}

// firstChannel returns the lowest of the next attempt's channels.
func (a attempts) firstChannel() uint16 {
	const each = 1 + apartMax
	return uint16(a.count % (math.MaxUint16 / each) * each)
}

// partsOf divides a letter's route. A retry leaves out the queues that have the letter, because a queue remembers only so many. A part is
// refused as a whole, so a retry also sets the queues apart that can refuse: that shows which of the others have it.
func (f *Forwarder) partsOf(route *routing.Route, o *outbox, number uint64) (parts []part) {
	earlier, retried := o.earlier[number]
	slices.Sort(earlier.had)
	for _, g := range route.Groups {
		if !retried {
			parts = append(parts, part{group: g.Group, queues: g.Queues})
			continue
		}
		var byChannel [1 + apartMax][]queue.ID
		c, refusing := f.env.Catalog(), 0
		for _, id := range g.Queues {
			if _, has := slices.BinarySearch(earlier.had, id); has {
				continue
			}
			channel := 0
			if q := c.QueueByID(uint64(id)); q != nil && q.Config.Overflow != queue.DropHead {
				channel, refusing = 1+refusing%apartMax, refusing+1
			}
			byChannel[channel] = append(byChannel[channel], id)
		}
		for channel, queues := range byChannel {
			if len(queues) > 0 {
				parts = append(parts, part{g.Group, earlier.firstChannel() + uint16(channel), queues})
			}
		}
	}
	return parts
}
