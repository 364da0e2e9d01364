// Package forward owns messages that leave a queue for an exchange: dead letters.
//
// A queue's machine keeps its dead letters in an outbox until they have reached their targets. The Forwarder on the group's leader
// publishes them, each marked with its queue and outbox number (message.Letter). If a letter is sent again after a crash, a leader change
// or a refusal, its target recognises the duplicate. A dead letter therefore reaches its target exactly once, without a transaction across
// groups.
//
//  1. Wake reports that a queue has dead letters.
//  2. The forwarder fetches some from the outbox, with their bytes, on the group's goroutine.
//  3. Each is rewritten (x-death and related headers), routed by the newest Catalog, and proposed to every group on its route,
//     in one batch with its neighbours.
//  4. When all of these have confirmed, the letter is removed from the outbox.
package forward

import (
	"slices"
	"sync"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/oplog"
)

// Env is what forwarders need of the broker.
type Env struct {
	Catalog func() *topology.Catalog
	Groups  dispatch.Groups
	Inboxes *group.Inboxes
	Clock   func() int64 // milliseconds since the epoch
	// Reply delivers a message to the channels of a vhost that wait for direct replies under its routing key or one of more, and reports
	// whether there is one.
	Reply func(vhost string, m *message.Message, more []string) bool
	Keys  *sealing.Keys // of encrypted vhosts; nil: there are none
	// MayRoute reports whether the Catalog is the newest. Nil: it always is.
	MayRoute func() bool
	// DiskRoom returns how many bytes letters may still take on the fullest disk. Nil: any number.
	DiskRoom func() uint64
	// UseDisk, if not nil, is told how much of that room was used up by letters that are sent: other nodes' disks are not measured each time.
	UseDisk func(bytes uint64)
	Logger  zerolog.Logger
}

// Forwarder forwards for the queues of one group. owner: run, except for the inbox
type Forwarder struct {
	env       *Env
	group     *group.Group
	queues    map[queue.ID]*outbox
	keys      map[queue.SessionKey]queue.ID // the keys under which the outboxes receive answers
	room      int                           // at this many outboxes, the idle ones are evicted
	number    uint64                        // of the last batch
	pairs     *sealing.Pairs
	failing   uint64    // the last group that failed with an error other than dispatch.ErrRefused; 0: none
	line      []request // outboxes that want letters
	asking    bool      // the group is collecting for the first of these
	load      load
	last      rewritten
	proposals []*proposal // of the outbox that is being sent
	unsettled []queue.ID  // outboxes with letters that the machine may forget

	mu           sync.Mutex // guards what follows
	arrived      *sync.Cond
	woken        []queue.ID
	letters      []batch
	events       []group.Event
	retries      []queue.ID
	loadTimedOut bool                // see loadPatience
	refused      map[queue.ID]uint64 // per outbox, a letter that was refused and has not arrived since
	closed       bool
}

// outbox is the forwarding state of one queue.
type outbox struct {
	key      queue.SessionKey    // the session key that it publishes under
	listed   int64               // revision of a Catalog that had the queue; 0: none was seen
	next     uint64              // number of the first letter that was not fetched
	fetching bool                // a fetch has been requested
	more     bool                // there is more than was fetched
	flight   map[uint64]letter   // letters that await confirms, by number
	bytes    int                 // bytes of those that count as in flight
	share    int                 // bytes it may have in flight, according to the groups it last sent to
	stuck    map[uint64]bool     // refused letters to be retried, by number
	earlier  map[uint64]attempts // per refused letter
	refused  uint64              // a refused letter that has not arrived since. 0: none
	waiting  bool                // a retry is scheduled or in progress
	tried    uint64              // number of the last letter retried in this round
	pace     pace                // of the retry rounds
	done     []span              // confirmed, not yet reported to the machine
	back     []span              // moved by a job, but their target queues are gone
}

// letter is one dead letter in flight.
type letter struct {
	parts   []part     // those that have not been answered; each may be answered more than once
	had     []queue.ID // the queues that have confirmed it
	refused bool       // by some queue
	keep    bool       // it is retried if refused
	back    bool       // it must go back to its queue
	bytes   int        // counted as in flight
	round   uint64     // the round of the load that they count in
	share   int        // the smallest share among its target groups
}

// part is one publish of a letter, to queues of one group. The parts for a group differ in their channels, also from those of earlier
// attempts, whose answers may come again.
type part struct {
	group   uint64
	channel uint16
	queues  []queue.ID
}

// span is numbers first..last.
type span struct{ first, last uint64 }

// fetchMax is how many letters are fetched at a time, flightMax how many one queue may have in flight. Letters beyond the outbox's share of
// a group's backlog wait in the outbox to keep their order: a refused letter would be overtaken by later ones.
const (
	fetchMax  = 256
	flightMax = 2048
)

// shareFirst is the share, in bytes, of an outbox that has not sent anything yet.
const shareFirst = 64 << 10

// idleMax is how many idle outboxes are kept, in addition to as many as were busy.
const idleMax = 1024

// New makes the forwarder of a group and starts it.
func New(env *Env, g *group.Group, run func(func())) *Forwarder {
	f := &Forwarder{env: env, group: g, queues: map[queue.ID]*outbox{}, keys: map[queue.SessionKey]queue.ID{}, refused: map[queue.ID]uint64{}, pairs: env.Keys.Pairs(), room: idleMax}
	f.arrived = sync.NewCond(&f.mu)
	run(f.run)
	return f
}

// Of reports whether f is the forwarder of g.
func (f *Forwarder) Of(g *group.Group) bool { return f.group == g }

// Wake notifies the forwarder that a queue has dead letters. It does not block.
func (f *Forwarder) Wake(id queue.ID) { f.updateInbox(func() { f.woken = append(f.woken, id) }) }

// updateInbox changes the inbox and wakes run.
func (f *Forwarder) updateInbox(change func()) {
	f.mu.Lock()
	change()
	f.mu.Unlock()
	f.arrived.Signal()
}

// Post implements group.Inbox: the confirms of what was published.
func (f *Forwarder) Post(events []group.Event) {
	f.mu.Lock()
	for i := range events {
		switch events[i].Kind {
		case queue.Confirm, queue.Refuse, queue.DontWait:
			f.events = append(f.events, events[i])
		}
	}
	f.mu.Unlock()
	f.arrived.Signal()
}

// Room implements group.Inbox: nothing is delivered to a forwarder.
func (f *Forwarder) Room(queue.SessionKey, group.Waker) bool { return true }

// Close stops the forwarder; letters in flight stay in their outboxes.
func (f *Forwarder) Close() { f.updateInbox(func() { f.closed = true }) }

func (f *Forwarder) run() {
	for f.pass() {
	}
	for id := range f.queues { // unregisters the forwarder's inboxes
		f.forget(id)
	}
}

// pass waits for work in the inbox and processes it. It returns false once the forwarder is closed.
func (f *Forwarder) pass() bool {
	f.mu.Lock()
	for len(f.woken)+len(f.letters)+len(f.events)+len(f.retries) == 0 && !f.loadTimedOut && !f.closed {
		f.arrived.Wait()
	}
	woken, letters, events, retries, impatient, closed := f.woken, f.letters, f.events, f.retries, f.loadTimedOut, f.closed
	f.woken, f.letters, f.events, f.retries, f.loadTimedOut = nil, nil, nil, nil, false
	f.mu.Unlock()
	if closed {
		return false
	}
	for _, id := range woken {
		f.outbox(id).more = true
		f.fetch(id)
	}
	for _, id := range retries {
		f.fetchStuck(id)
	}
	f.sendAll(letters)
	for i := range events {
		f.answered(&events[i])
	}
	if impatient {
		f.load.endPatience()
	}
	f.settle()
	f.askGroup()
	return true
}

// forget drops the forwarding state of a queue.
func (f *Forwarder) forget(id queue.ID) {
	key := f.queues[id].key
	f.removeAllFromLoad(f.queues[id])
	f.noteRefused(id, f.queues[id], 0)
	delete(f.queues, id)
	delete(f.keys, key)
	f.env.Inboxes.RemoveFor(key, f)
}

func (f *Forwarder) outbox(id queue.ID) *outbox {
	o := f.queues[id]
	if o == nil {
		if len(f.queues) >= f.room {
			f.evictIdle()
		}
		o = &outbox{flight: map[uint64]letter{}, stuck: map[uint64]bool{}, earlier: map[uint64]attempts{}, share: shareFirst, key: f.env.Inboxes.AddForwarder(f)}
		f.queues[id], f.keys[o.key] = o, id
	}
	return o
}

// evictIdle forgets the outboxes that have nothing in flight, since their queues may be long gone. An evicted outbox restarts with whatever
// it holds when it is next woken.
func (f *Forwarder) evictIdle() {
	for id, o := range f.queues {
		if !o.fetching && !o.more && !o.waiting && len(o.flight)+len(o.stuck)+len(o.done)+len(o.back) == 0 {
			f.forget(id)
		}
	}
	f.room = 2*len(f.queues) + idleMax
}

// send publishes what was fetched.
func (f *Forwarder) send(o *outbox, b *batch) {
	if b.lost { // the new leader starts from scratch, and targets recognise duplicates
		f.forget(b.from.ID)
		return
	}
	if b.again != nil {
		f.sendAgain(o, b)
		return
	}
	o.fetching, o.more = false, o.more || b.more
	for i := range b.letters {
		l := &b.letters[i]
		if l.Number < o.next {
			continue
		}
		o.next = l.Number + 1
		f.begin(o, &b.from, l)
	}
	f.propose(o)
	if !b.more || len(b.letters) > 0 {
		f.fetch(b.from.ID)
	} else if !o.waiting { // a letter cannot be read: a retry round ends with a fetch
		f.pause(b.from.ID, o)
	}
}

// begin publishes one letter.
func (f *Forwarder) begin(o *outbox, from *queue.Origin, l *fetched) {
	if l.data == nil {
		f.finish(from.ID, o, l.Number, letter{})
		return
	}
	sent := f.publish(from, l)
	if len(sent.parts) > 0 {
		sent.bytes += len(l.data) + letterCost
		o.share = sent.share
		if earlier, flies := o.flight[l.Number]; flies {
			f.removeFromLoad(o, &earlier)
		}
		f.addToLoad(o, &sent)
		o.flight[l.Number] = sent
		if slices.ContainsFunc(f.proposals, (*proposal).full) {
			f.propose(o)
		}
		return
	}
	f.finish(from.ID, o, l.Number, sent)
}

// answered counts a confirm or a refusal. If a group has been leaderless for too long, the outbox's letters stop counting as in flight.
func (f *Forwarder) answered(e *group.Event) {
	id := f.keys[e.To]
	o := f.queues[id]
	if o == nil {
		return
	}
	if e.Kind == queue.DontWait {
		f.removeAllFromLoad(o)
	}
	if f.count(o, e, false); len(o.flight) == 0 && len(f.queues) >= manyRequests {
		o.flight = map[uint64]letter{} // a map keeps the memory of its largest size
	}
	f.fetch(id)
}

// count marks the parts that an event answers, and finishes the letters that have no other. With keep, all refused ones are retried.
func (f *Forwarder) count(o *outbox, e *group.Event, keep bool) {
	for number := e.Number; number < e.Number+uint64(e.Count); number++ {
		l, known := o.flight[number]
		at := slices.IndexFunc(l.parts, func(p part) bool { return p.group == e.Group && p.channel == e.Channel })
		if !known || at < 0 {
			continue
		}
		if e.Kind == queue.Confirm && l.keep && (l.refused || len(l.parts) > 1) {
			l.had = append(l.had, l.parts[at].queues...)
		}
		l.parts = slices.Delete(l.parts, at, at+1)
		l.refused, l.keep = l.refused || e.Kind == queue.Refuse, l.keep || keep
		if len(l.parts) > 0 {
			o.flight[number] = l
			continue
		}
		f.removeFromLoad(o, &l)
		delete(o.flight, number)
		f.finish(f.keys[o.key], o, number, l)
	}
}

// finish settles a letter that has arrived or has no target. A refused letter that must arrive is retried.
func (f *Forwarder) finish(id queue.ID, o *outbox, number uint64, l letter) {
	if l.refused && l.keep {
		before := o.earlier[number]
		o.earlier[number] = attempts{count: before.count + 1, had: append(before.had, l.had...)}
		f.scheduleRetry(id, o, number)
		return
	}
	delete(o.earlier, number)
	o.pace.placed++
	if number == o.refused {
		f.noteRefused(id, o, 0)
	}
	if len(o.done)+len(o.back) == 0 {
		f.unsettled = append(f.unsettled, id)
	}
	if l.back {
		o.back = joined(o.back, number)
		return
	}
	o.done = joined(o.done, number)
}

// joined adds a number to spans.
func joined(spans []span, number uint64) []span {
	if n := len(spans); n > 0 && spans[n-1].last+1 == number {
		spans[n-1].last = number
		return spans
	}
	return append(spans, span{number, number})
}

// settle reports to the machine which letters it can drop or must take back.
func (f *Forwarder) settle() {
	var b queue.Batch
	for _, id := range f.unsettled {
		o := f.queues[id]
		if o == nil {
			continue
		}
		for _, s := range o.done {
			b.Add(&queue.Forwarded{Queue: id, From: s.first, To: s.last})
		}
		for _, s := range o.back {
			b.Add(&queue.TakeBack{Queue: id, From: s.first, To: s.last})
		}
		o.done, o.back = o.done[:0], o.back[:0]
	}
	f.unsettled = f.unsettled[:0]
	if b.Len() == 0 {
		return
	}
	if err := f.group.Propose(oplog.Batch{Data: b.Bytes()}); err != nil {
		f.env.Logger.Debug().Err(err).Msg("dead letters were not settled; they will be recognised")
	}
}
