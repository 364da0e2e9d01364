package forward

import (
	"errors"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/oplog"
)

// Thousands of queues may have dead letters at the same time, as when a policy sets a TTL on them. Their outboxes therefore take turns, and
// their total bytes in flight are limited. Each may have as much in flight as is still free, so that letters for an unresponsive group
// leave capacity for others.
const (
	loadMax    = 8 << 20 // bytes
	letterCost = 256     // what a letter in flight counts for in addition to its bytes
	// loadPatience is the time after which letters stop counting, if they use all the capacity and none of them is answered.
	loadPatience = time.Second
)

// Queues that were filled side by side share their entries. From this many requests in line, each reads only its first letter from the disk,
// and then what is in memory. The outboxes thus pass through the log together, and an entry is not read again for each.
const manyRequests = 8

// load is what all outboxes have in flight.
type load struct {
	bytes   int
	round   uint64 // letters of earlier rounds do not count
	watched bool   // the loadPatience timer is running,
	moved   bool   // and a letter was answered since it started
}

func (l *load) left() int { return max(loadMax-l.bytes, 0) }

// addToLoad counts a letter as in flight.
func (f *Forwarder) addToLoad(o *outbox, l *letter) {
	l.round = f.load.round
	o.bytes += l.bytes
	f.load.bytes += l.bytes
}

// removeFromLoad stops counting a letter.
func (f *Forwarder) removeFromLoad(o *outbox, l *letter) {
	o.bytes -= l.bytes
	if l.round == f.load.round {
		f.load.bytes -= l.bytes
		f.load.moved = true
	}
	l.bytes = 0
}

// removeAllFromLoad stops counting all letters of an outbox.
func (f *Forwarder) removeAllFromLoad(o *outbox) {
	for number, l := range o.flight {
		f.removeFromLoad(o, &l)
		o.flight[number] = l
	}
}

// watchLoad starts the loadPatience timer.
func (f *Forwarder) watchLoad() {
	if !f.load.watched {
		f.load.watched, f.load.moved = true, false
		time.AfterFunc(loadPatience, func() { f.updateInbox(func() { f.loadTimedOut = true }) })
	}
}

// endPatience is called when the loadPatience timer fires.
func (l *load) endPatience() {
	if l.watched = false; !l.moved {
		l.bytes = 0
		l.round++
	}
}

// request is an outbox's request for its next letters.
type request struct {
	queue queue.ID
	of    *outbox
	from  uint64          // number of the first letter
	most  int             // bytes
	again map[uint64]bool // only these, which are retried; nil: all
}

// batch is letters that were fetched from a queue's outbox.
type batch struct {
	from    queue.Origin
	letters []fetched
	bytes   int // that they count for
	more    bool
	again   map[uint64]bool // the letters requested for a retry
	lost    bool            // another node leads the group
}

type fetched struct {
	queue.DeadLetter
	data []byte // the record; nil: it is damaged, and no member has it
}

// fetch requests the next letters of a queue, unless enough are in flight.
func (f *Forwarder) fetch(id queue.ID) {
	o := f.queues[id]
	if o.fetching || !o.more || len(o.flight)+len(o.stuck) >= flightMax || o.bytes > min(o.share, f.load.left()) {
		return
	}
	if c := f.env.Catalog(); c.QueueByID(uint64(id)) != nil {
		o.listed = c.Revision
	}
	o.fetching, o.more = true, false // new letters will wake it again
	f.line = append(f.line, request{queue: id, of: o, from: o.next, most: o.share - o.bytes})
}

// askGroup has the group collect letters for the first requests in line, as many as there is capacity for. No request gets more than half
// of the remaining capacity.
func (f *Forwarder) askGroup() {
	if f.asking || len(f.line) == 0 {
		return
	}
	left := f.capacity()
	if left == 0 || f.stale() {
		f.watchLoad() // its timer also leads to the next attempt
		return
	}
	f.asking = true
	first := f.line[:min(len(f.line), fetchMax)]
	err := f.group.Do(func(s *queue.Set) {
		var list []batch
		over := f.group.ReadRound()
		for i := 0; i < len(first) && left > 0 && (i == 0 || !over()); i++ {
			together := len(first) >= manyRequests && first[i].again == nil // each turn of a retry copies all its numbers
			ends := func(next oplog.Span) bool { return over() || together && !f.group.Near(next) }
			b := f.collect(s, &first[i], min(first[i].most, left/2), ends)
			list, left = append(list, b), left-b.bytes
		}
		f.updateInbox(func() { f.letters = list })
	})
	if err != nil {
		f.env.Logger.Debug().Err(err).Msg("no dead letters can be fetched")
	}
}

// diskShare is the fraction of the disk's room that a forwarder may have in flight. The room is shared with the forwarders of other groups,
// and a letter is written once for each group that it goes to.
const diskShare = 8

// capacity returns how many more bytes may be in flight. A letter is a copy, whose original is freed later, or never if another queue has it
// too. So on a disk that is all but full, letters wait in their outboxes.
func (f *Forwarder) capacity() int {
	if f.env.DiskRoom == nil {
		return f.load.left()
	}
	return max(int(min(f.env.DiskRoom()/diskShare, loadMax))-f.load.bytes, 0)
}

// stale reports whether the Catalog may lack a target queue.
func (f *Forwarder) stale() bool { return f.env.MayRoute != nil && !f.env.MayRoute() }

// sendAll publishes what the group has collected. If the Catalog may be stale, the requests stay in line, so that no letter is overtaken.
func (f *Forwarder) sendAll(list []batch) {
	if len(list) == 0 {
		return
	}
	if f.stale() {
		f.asking = false
		return
	}
	for i := range list {
		if r := &f.line[i]; f.queues[r.queue] == r.of { // otherwise it was forgotten meanwhile, and restarts at its first letter
			f.send(r.of, &list[i])
		}
		if f.env.UseDisk != nil {
			f.env.UseDisk(diskShare * uint64(list[i].bytes))
		}
	}
	f.last = rewritten{} // it would keep the fetched bytes in memory
	clear(f.line[:len(list)])
	f.line, f.asking = f.line[len(list):], false
}

// collect reads the requested letters and their bytes from the machine, until their size exceeds most or their turn ends. It runs on the
// group's goroutine.
func (f *Forwarder) collect(s *queue.Set, r *request, most int, ends func(next oplog.Span) bool) batch {
	b := batch{again: r.again}
	b.from, _ = s.Origin(r.queue)
	b.from.ID = r.queue
	if b.lost = !f.group.Leading(); b.lost {
		return b
	}
	s.Outbox(r.queue, r.from, func(d queue.DeadLetter) bool {
		for ; d.Count > 0; d.Number, d.Count, d.Offset = d.Number+1, d.Count-1, d.Offset+d.Stride {
			if r.again != nil && !r.again[d.Number] {
				continue
			}
			at := oplog.Span{Index: d.Index, Offset: d.Offset, Length: d.Stride - runs.RecordGap}
			if len(b.letters) == fetchMax || b.bytes > most || len(b.letters) > 0 && ends(at) {
				b.more = true
				return false
			}
			data, err := f.group.Read(at)
			if err != nil {
				f.env.Logger.Error().Err(err).Uint64("entry", d.Index).Str("queue", b.from.Name).Msg("a dead letter cannot be read")
				if !errors.Is(err, oplog.ErrDamaged) || !group.Serves(f.group.Damage()) {
					b.more = true
					return false
				}
			}
			b.letters = append(b.letters, fetched{DeadLetter: d, data: data})
			b.bytes += len(data) + letterCost
		}
		return true
	})
	return b
}
