// Package forward owns messages that leave a queue for an exchange: dead letters.
//
// A queue's machine keeps its dead letters in an outbox until they are where they belong. The Forwarder of the group that
// leads the queue publishes them, each marked with the queue and its number in the outbox (message.Letter): if it is sent
// again, after a crash, a change of leader or a refusal, its target recognises it. So a dead letter is in its target exactly
// once, without a transaction across groups.
//
//  1. Wake tells that a queue has dead letters.
//  2. The forwarder fetches some from the outbox, with their bytes, on the goroutine of the group.
//  3. Each is rewritten (x-death and its relatives), routed on the newest Catalog, and proposed to every group on its route.
//  4. When all of these have confirmed, the outbox is told to forget it.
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
	// Reply delivers a message to the channel of a vhost that waits for direct replies under its routing key, and tells whether one
	// does.
	Reply func(vhost string, m *message.Message) bool
	Keys  *sealing.Keys // of encrypted vhosts; nil: there are none
	// MayRoute reports whether the Catalog is the newest. Nil: it always is.
	MayRoute func() bool
	Logger   zerolog.Logger
}

// Forwarder forwards for the queues of one group. owner: run, but for the inbox
type Forwarder struct {
	env       *Env
	group     *group.Group
	queues    map[queue.ID]*outbox
	keys      map[queue.SessionKey]queue.ID // under which each outbox is answered
	room      int                           // so many of these, and those that rest are forgotten
	number    uint64                        // of the last batch
	pairs     *sealing.Pairs
	failing   uint64    // the group that has last refused for another reason than that it has no room; 0: none has
	line      []request // outboxes that want letters
	asking    bool      // the group collects for the first of these
	load      load
	unsettled []queue.ID // outboxes with letters that the machine may forget

	mu        sync.Mutex // guards what follows
	arrived   *sync.Cond
	woken     []queue.ID
	letters   []batch
	events    []group.Event
	retries   []queue.ID
	impatient bool                // see loadPatience
	refused   map[queue.ID]uint64 // a letter of each outbox that was refused, and has not arrived since
	closed    bool
}

// outbox is what is under way from one queue.
type outbox struct {
	key      queue.SessionKey  // of what is published from it
	next     uint64            // number of the first letter that was not fetched
	fetching bool              // a fetch has been asked for
	more     bool              // there is more than was fetched
	flight   map[uint64]letter // that wait for confirms, by number
	bytes    int               // of these, that it waits for
	share    int               // how many bytes it may have under way, as the group said to which something went last
	stuck    map[uint64]bool   // refused, to be tried again, by number
	refused  uint64            // one that was, and has not arrived since. 0: there is none
	waiting  bool              // a retry is due, or under way
	tried    uint64            // number of the last letter that was tried again in this round
	pace     pace              // of these rounds
	done     []span            // confirmed, not told to the machine yet
	back     []span            // moved by somebody, and their new queues are gone
}

// letter is one dead letter under way.
type letter struct {
	groups  []uint64 // that have not answered: each may do so more than once
	refused bool     // by some queue
	keep    bool     // a refusal is no reason to forget it
	back    bool     // it belongs where it was
	bytes   int      // that count as under way
	round   uint64   // of the load that they count in
	share   int      // the smallest of the groups that it goes to
}

// span is numbers first..last.
type span struct{ first, last uint64 }

// fetchMax is how many letters are fetched at once, flightMax how many may be under way for a queue. What is above its share of the
// way to a group waits in the outbox, in order: what is refused comes behind what is not.
const (
	fetchMax  = 256
	flightMax = 2048
)

// shareFirst is the share of an outbox of which nothing went anywhere yet. Bytes.
const shareFirst = 64 << 10

// restingMax is how many outboxes of which nothing is under way are remembered, beside as many as have been busy.
const restingMax = 1024

// New makes the forwarder of a group and starts it.
func New(env *Env, g *group.Group, run func(func())) *Forwarder {
	f := &Forwarder{env: env, group: g, queues: map[queue.ID]*outbox{}, keys: map[queue.SessionKey]queue.ID{}, refused: map[queue.ID]uint64{}, pairs: env.Keys.Pairs(), room: restingMax}
	f.arrived = sync.NewCond(&f.mu)
	run(f.run)
	return f
}

// Of tells whose forwarder it is.
func (f *Forwarder) Of(g *group.Group) bool { return f.group == g }

// Wake tells that a queue has dead letters. It does not wait.
func (f *Forwarder) Wake(id queue.ID) { f.tell(func() { f.woken = append(f.woken, id) }) }

// tell changes the inbox, and has run look at it.
func (f *Forwarder) tell(change func()) {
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

// Close ends the forwarder; what is under way stays in its outbox.
func (f *Forwarder) Close() { f.tell(func() { f.closed = true }) }

func (f *Forwarder) run() {
	for f.pass() {
	}
	for id := range f.queues { // so that nobody finds the forwarder any more
		f.forget(id)
	}
}

// pass waits for something in the inbox, and does it. It gives false once the forwarder is closed.
func (f *Forwarder) pass() bool {
	f.mu.Lock()
	for len(f.woken)+len(f.letters)+len(f.events)+len(f.retries) == 0 && !f.impatient && !f.closed {
		f.arrived.Wait()
	}
	woken, letters, events, retries, impatient, closed := f.woken, f.letters, f.events, f.retries, f.impatient, f.closed
	f.woken, f.letters, f.events, f.retries, f.impatient = nil, nil, nil, nil, false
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

// forget ends what is under way from a queue.
func (f *Forwarder) forget(id queue.ID) {
	key := f.queues[id].key
	f.landAll(f.queues[id])
	f.noteRefused(id, f.queues[id], 0)
	delete(f.queues, id)
	delete(f.keys, key)
	f.env.Inboxes.RemoveFor(key, f)
}

func (f *Forwarder) outbox(id queue.ID) *outbox {
	o := f.queues[id]
	if o == nil {
		if len(f.queues) >= f.room {
			f.forgetResting()
		}
		o = &outbox{flight: map[uint64]letter{}, stuck: map[uint64]bool{}, share: shareFirst, key: f.env.Inboxes.AddForwarder(f)}
		f.queues[id], f.keys[o.key] = o, id
	}
	return o
}

// forgetResting forgets the outboxes of which nothing is under way: their queues may be long gone. What they send later
// begins with what is in the outbox then.
func (f *Forwarder) forgetResting() {
	for id, o := range f.queues {
		if !o.fetching && !o.more && !o.waiting && len(o.flight)+len(o.stuck)+len(o.done)+len(o.back) == 0 {
			f.forget(id)
		}
	}
	f.room = 2*len(f.queues) + restingMax
}

// send publishes what was fetched.
func (f *Forwarder) send(o *outbox, b *batch) {
	if b.lost { // whoever leads begins anew, and what has arrived will be recognised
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
	if b.more && len(b.letters) == 0 {
		return // something cannot be read: the next wake-up tries again
	}
	f.fetch(b.from.ID)
}

// begin publishes one letter.
func (f *Forwarder) begin(o *outbox, from *queue.Origin, l *fetched) {
	if l.data == nil {
		f.finish(from.ID, o, l.Number, letter{})
		return
	}
	if f.env.MayRoute != nil && !f.env.MayRoute() { // a queue may be missing that is meant to have it
		f.finish(from.ID, o, l.Number, letter{refused: true, keep: true})
		return
	}
	sent := f.publish(from, l)
	if len(sent.groups) > 0 {
		sent.bytes += len(l.data) + letterCost
		o.share = sent.share
		if earlier, flies := o.flight[l.Number]; flies {
			f.land(o, &earlier)
		}
		f.takeOff(o, &sent)
		o.flight[l.Number] = sent
		return
	}
	f.finish(from.ID, o, l.Number, sent)
}

// answered counts a confirm or a refusal. Where a group has had no leader for too long, nobody waits for what is under way.
func (f *Forwarder) answered(e *group.Event) {
	id := f.keys[e.To]
	o := f.queues[id]
	if o == nil {
		return
	}
	if e.Kind == queue.DontWait {
		f.landAll(o)
	}
	for number := e.Number; number < e.Number+uint64(e.Count); number++ {
		l, known := o.flight[number]
		at := slices.Index(l.groups, e.Group)
		if !known || at < 0 {
			continue
		}
		l.groups = slices.Delete(l.groups, at, at+1)
		l.refused = l.refused || e.Kind == queue.Refuse
		o.flight[number] = l
		if len(l.groups) == 0 {
			f.land(o, &l)
			delete(o.flight, number)
			f.finish(id, o, number, l)
		}
	}
	f.fetch(id)
}

// finish forgets a letter that is where it belongs, or nowhere to go; one that has to arrive is tried again.
func (f *Forwarder) finish(id queue.ID, o *outbox, number uint64, l letter) {
	if l.refused && l.keep {
		f.later(id, o, number)
		return
	}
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

// settle tells the machine which letters it may forget.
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
