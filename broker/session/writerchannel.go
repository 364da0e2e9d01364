package session

import (
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// writerChannel is the writer's state of an AMQP channel: consumers, unacknowledged deliveries, confirms. owner: writer
type writerChannel struct {
	number    uint16
	channel   *channel // only failed, closed and tally may be touched here
	consumers map[string]*consumer
	unacked   ledger.Ledger[delivered]
	base      uint64 // see channel
	next      uint64 // delivery tag
	slots     []*slot
	confirms  confirms
	tx        *txAcks
	limit     uint16 // unacked messages of all consumers together; 0: none
	waiting   []heldBack
	sent      int          // unacked messages that count toward limit
	reply     string       // tag of the consumer that waits for direct replies
	counts    stats.Counts // since the last round
	nacked    uint64       // the same, of publishes that were refused
	counted   bool
	spans     map[uint64]trace.Span // of deliveries that are to be settled, by tag
	left      bool                  // what it held was given back: nothing is delivered any more
	closed    bool
}

// delivered is messages in the client's hands: tags and the consumer's numbers rise side by side.
type delivered struct {
	consumer *consumer
	number   uint64 // of the chunk's first tag
}

// consumer is a consumer, or what a channel gets from one queue. owner: writer
type consumer struct {
	id        uint32
	tag       string
	outlet    *writerChannel
	queue     uint64
	name      string // of the queue
	queueType stats.QueueType
	group     uint64
	prefix    protocol.DeliverPrefix
	noAck     bool
	forgotten bool // its queue does not keep what it gives it: noAck, without queue.Attach.Automatic
	getter    bool
	letters   bool // what it rejects goes to a dead-letter exchange
	keyed     bool // its queue drops messages whose deduplication key it has
	prefetch  int
	unacked   int
	deferred  int       // acknowledgements since the last one that its queue was told at once
	timeoutMs int64     // for an acknowledgement, as it asked; 0: it did not
	window    uint32    // bytes that may be on their way
	drained   int64     // bytes that left for the socket and are not credited yet
	messages  int64     // in drained
	granted   time.Time // when it was last granted any
	creditDue bool      // half of the window has left: more is granted at the end of the round
	seen      uint64    // number of the last message that was sent to the client
	attached  bool      // its queue has said that it has it
	forbidden bool      // before that, its user lost the right to read
	gone      bool
	withdrawn bool // all behind seen has gone back to its queue

	mayGoAhead bool // its acknowledgements may come to be applied ahead of the disk: see queue.SettleEarly
	waited     int  // how often it has waited for the disk, up to earlyFrom
	ahead      int  // messages acknowledged since the last one that was to be synced

	early   []group.Event // deliveries that wait until the client knows of the consumer, or until it has rested
	held    bool
	resting bool // it has got as much as its limits allow
	debts   []limits.Debt
	paced   []*limits.Rate // by policies of its queue
}

// share is how many of n messages count toward the limit of the channel: what consumers of classic queues get.
func (c *consumer) share(n int) int {
	if c.getter || c.queueType != stats.Classic {
		return 0
	}
	return n
}

func (w *writer) openOutlet(c *channel) {
	w.channels[c.number] = &writerChannel{
		number: c.number, channel: c, consumers: map[string]*consumer{}, base: c.base, next: 1, confirms: confirms{lowest: c.base + 1},
	}
	w.lastOut = nil
}

// channel finds a channel that is open, nil if it is not.
func (w *writer) channel(number uint16) *writerChannel {
	if w.lastOut != nil && w.lastOut.number == number {
		return w.lastOut
	}
	o := w.channels[number]
	w.lastOut = o
	return o
}

// freeOutlet forgets a channel: the client knows that it is closed.
func (w *writer) freeOutlet(c *channel) {
	if o := w.channels[c.number]; o != nil && o.channel == c {
		delete(w.channels, c.number)
		w.lastOut = nil
		for _, s := range o.slots {
			w.answersDue -= s.weight
		}
		o.slots = nil
	}
}

// slot is an answer that was promised but cannot be given yet; answers behind it wait.
type slot struct {
	channel uint16
	frames  []byte
	kept    bool
	weight  int // one, and one for each KiB
	then    func(*writer)
}

func newSlot(channel uint16) *slot { return &slot{channel: channel} }

// promise keeps the place of an answer.
func (w *writer) promise(s *slot) {
	if o := w.channel(s.channel); o != nil && !o.closed {
		w.promiseAnswer(o, s)
	}
}

// promiseAnswer puts an answer behind those of its channel that were promised before.
func (w *writer) promiseAnswer(o *writerChannel, s *slot) {
	o.slots = append(o.slots, s)
	s.weight = 1 + len(s.frames)>>10
	w.answersDue += s.weight
}

// keep gives the answer that was promised; a nil one will never come.
func (w *writer) keep(s *slot, m protocol.Method) {
	if m != nil {
		s.frames = protocol.AppendMethodFrame(s.frames, s.channel, m)
	}
	s.kept = true
	o := w.channel(s.channel)
	if o == nil {
		return
	}
	for len(o.slots) > 0 && o.slots[0].kept {
		first := o.slots[0]
		o.slots = o.slots[1:]
		w.answersDue -= first.weight
		w.out = append(w.out, first.frames...)
		if first.then != nil {
			first.then(w)
		}
	}
	if len(o.slots) == 0 {
		o.slots = nil
	}
}

// reply answers, behind the answers that were promised before.
func (w *writer) reply(number uint16, m protocol.Method) { w.replyOn(w.channel(number), m) }

// replyOn is reply for what a group has answered: the channel that asked may have failed since, and another may have its number.
func (w *writer) replyOn(o *writerChannel, m protocol.Method) {
	switch {
	case o == nil || o.closed:
	case len(o.slots) > 0:
		w.promiseAnswer(o, &slot{channel: o.number, frames: protocol.AppendMethodFrame(nil, o.number, m), kept: true})
	default:
		w.out = protocol.AppendMethodFrame(w.out, o.number, m)
	}
}

// sayOfConnection sends a method on channel 0.
func (w *writer) sayOfConnection(m protocol.Method) {
	w.out = protocol.AppendMethodFrame(w.out, 0, m)
}

// sendReturn sends a basic.return with its message, between the confirms of what was published before and its own.
func (w *writer) sendReturn(number uint16, frames []byte) {
	if o := w.channel(number); o != nil && !o.closed {
		if o.confirms.touched {
			w.flushConfirms(o)
		}
		w.out = append(w.out, frames...)
	}
}

// errorTime is how long channel.close waits until what the channel held was given back.
const errorTime = 3 * time.Second

// failOutlet ends a channel for an error: its consumers go, what they hold goes back, and then the client is told, behind the
// answers that were promised before.
func (w *writer) failOutlet(c *channel, refusal *protocol.Error) {
	o := w.channels[c.number]
	if o == nil || o.channel != c || o.closed || w.refused {
		return
	}
	c.failed.Store(true) // what was half read is the reader's
	w.env.Channels.Warn().Uint64("conn", w.id).Str("peer", w.conn.RemoteAddr().String()).Uint16("channel", c.number).Uint16("code", refusal.Code).Str("reason", refusal.Text).Stringer("method", refusal.Method).Msg("channel closed")
	c.closed.refused.Store(true)
	last := newSlot(c.number)
	w.promiseAnswer(o, last)
	tell := func() {
		if !last.kept {
			w.keep(last, (*protocol.ChannelClose)(closeFor(refusal)))
		}
	}
	late := time.AfterFunc(errorTime, func() { w.box.order(func(*writer) { tell() }) })
	w.abandon(o, func() { late.Stop(); tell() })
	o.closed = true
	w.resume(c)
}

// refuseMethod ends the channel, or the connection if the refusal's code demands it, from this half.
func (w *writer) refuseMethod(o *writerChannel, refusal *protocol.Error, method protocol.MethodID) {
	if refusal.Method == 0 {
		refusal.Method = method
	}
	if refusal.Hard() {
		w.refuse(refusal)
		return
	}
	w.failOutlet(o.channel, refusal)
}

// closeOutlet ends a channel because the client wants it so. close-ok comes once nothing of it is left.
func (w *writer) closeOutlet(c *channel) {
	o := w.channels[c.number]
	if o == nil {
		return
	}
	last := newSlot(c.number)
	last.then = func(w *writer) {
		w.freeOutlet(c)
		c.closed.answered.Store(time.Now().UnixNano())
	}
	w.promiseAnswer(o, last)
	answer := func() { w.keep(last, &protocol.ChannelCloseOk{}) }
	if o.closed { // both sides close at the same time
		answer()
		return
	}
	w.abandon(o, answer)
}

// abandon gives back everything the channel holds and detaches its consumers; then is called once that has happened.
func (w *writer) abandon(o *writerChannel, then func()) {
	w.closeSettling()
	w.stopwatch.forget(o.number)
	o.left = true
	open := 1
	done := func() {
		if open--; open == 0 {
			then()
		}
	}
	leave := map[uint64]*queue.Leave{} // by group
	for _, c := range w.consumers {
		if c.outlet != o {
			continue
		}
		l := leave[c.group]
		if l == nil {
			l = &queue.Leave{Channel: o.number}
			leave[c.group] = l
		}
		l.Seen = append(l.Seen, queue.Seen{Consumer: c.id, Number: c.seen})
		c.gone = true
		delete(w.consumers, c.id)
	}
	for id, l := range leave {
		l.Request = w.request(func(group.Event) { done() })
		if w.propose(id, l) {
			open++
		}
	}
	for _, c := range o.consumers {
		w.tellConsumerGone(c)
	}
	clear(o.consumers)
	w.mark(o)
	o.unacked, o.waiting, o.sent = ledger.Ledger[delivered]{}, nil, 0
	o.confirms = confirms{}
	done()
}
