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
	next      uint64 // next delivery tag
	slots     []*slot
	confirms  confirms
	tx        *txAcks
	limit     uint16 // global prefetch: unacked messages of all consumers; 0: none
	waiting   []heldBack
	sent      int          // unacked messages that count toward limit
	reply     string       // tag of the consumer that waits for direct replies
	counts    stats.Counts // since the last round
	nacked    uint64       // publishes nacked since the last round
	counted   bool
	spans     map[uint64]trace.Span // of unsettled deliveries, by tag
	left      bool                  // its messages were requeued: nothing more is delivered
	closed    bool
	successor *channel // waits for its number
}

// delivered describes a chunk of unacknowledged deliveries, whose tags and consumer message numbers increase in step.
type delivered struct {
	consumer *consumer
	number   uint64 // of the chunk's first tag
}

// consumer is a consumer, or the state of a basic.get. owner: writer
type consumer struct {
	id         uint32
	tag        string
	onChannel  *writerChannel
	queue      uint64
	name       string // of the queue
	queueType  stats.QueueType
	group      uint64
	prefix     protocol.DeliverPrefix
	noAck      bool
	skipped    bool // noAck, and deliveries that its queue retains were not sent, because the connection is ending
	queueNoAck bool // the queue does not retain its deliveries: noAck, without queue.Attach.Automatic
	exclusive  bool
	getter     bool
	letters    bool // its queue has a dead-letter exchange
	keyed      bool // its queue deduplicates by key
	prefetch   int
	unacked    int
	deferred   int       // acks since the last one that could not be deferred
	timeoutMs  int64     // ack timeout that it requested; 0: none
	window     uint32    // bytes that may be in flight
	drained    int64     // bytes sent to the socket and not yet credited
	messages   int64     // messages that make up drained
	granted    time.Time // when it last got credit
	creditDue  bool      // half of the window has drained: credit follows at the end of the round
	seen       uint64    // number of the last message that was sent to the client
	attached   bool      // its queue has registered it
	forbidden  bool      // its user lost read permission before it was attached
	gone       bool
	withdrawn  bool // all messages after seen have been requeued

	expendable bool // its last delivery was queue.Expendable
	mayGoAhead bool // its acks, or its get, may be applied before the sync: see queue.SettleEarly
	waited     int  // how often it has waited for a sync, up to earlyFrom
	ahead      int  // messages acked since the last ack that waited for a sync

	early     []group.Event // deliveries that wait for consume-ok, or for throttling to end
	held      bool
	throttled bool // it has exhausted its rate limits
	debts     []limits.Debt
	paced     []*limits.Rate // limits set by its queue's policies
}

// share returns how many of n messages count toward the channel's global prefetch limit. Only those for consumers of classic queues do.
func (c *consumer) share(n int) int {
	if c.getter || c.queueType != stats.Classic {
		return 0
	}
	return n
}

func (w *writer) addChannel(c *channel) {
	w.channels[c.number] = &writerChannel{
		number: c.number, channel: c, consumers: map[string]*consumer{}, base: c.base, next: 1, confirms: confirms{lowest: c.base + 1},
	}
	w.lastOut = nil
}

func (w *writer) openChannel(c *channel) {
	w.addChannel(c)
	w.reply(c.number, &protocol.ChannelOpenOk{})
}

// reopenChannel opens and resumes a channel once the previous one with its number has been sent close-ok.
func (w *writer) reopenChannel(c *channel) {
	if o := w.channels[c.number]; o != nil {
		o.successor = c
		return
	}
	w.openChannel(c)
	w.resume(c)
}

// channel returns the channel with this number, or nil.
func (w *writer) channel(number uint16) *writerChannel {
	if w.lastOut != nil && w.lastOut.number == number {
		return w.lastOut
	}
	o := w.channels[number]
	w.lastOut = o
	return o
}

// freeChannel forgets a channel once the client knows that it is closed.
func (w *writer) freeChannel(c *channel) {
	if o := w.channels[c.number]; o != nil && o.channel == c {
		delete(w.channels, c.number)
		w.lastOut = nil
		for _, s := range o.slots {
			w.answersDue -= s.weight
		}
		o.slots = nil
	}
}

// slot reserves the position of a reply that cannot be sent yet. Later replies on the channel wait behind it.
type slot struct {
	channel   uint16
	frames    []byte
	fulfilled bool
	weight    int // 1, plus 1 per KiB
	then      func(*writer)
}

func newSlot(channel uint16) *slot { return &slot{channel: channel} }

// promise reserves the position of a reply.
func (w *writer) promise(s *slot) {
	if o := w.channel(s.channel); o != nil && !o.closed {
		w.promiseAnswer(o, s)
	}
}

// promiseAnswer appends a slot to its channel's queue of replies.
func (w *writer) promiseAnswer(o *writerChannel, s *slot) {
	o.slots = append(o.slots, s)
	s.weight = 1 + len(s.frames)>>10
	w.answersDue += s.weight
}

// fulfil fills a slot with m, or with no reply if m is nil, and sends the replies that are then ready.
func (w *writer) fulfil(s *slot, m protocol.Method) {
	if m != nil {
		s.frames = protocol.AppendMethodFrame(s.frames, s.channel, m)
	}
	s.fulfilled = true
	o := w.channel(s.channel)
	if o == nil {
		return
	}
	for len(o.slots) > 0 && o.slots[0].fulfilled {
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

// reply sends a method after the channel's earlier replies.
func (w *writer) reply(number uint16, m protocol.Method) { w.replyOn(w.channel(number), m) }

// replyOn is reply for an answer from a group: the requesting channel may have failed since, and another may have its number.
func (w *writer) replyOn(o *writerChannel, m protocol.Method) {
	switch {
	case o == nil || o.closed:
	case len(o.slots) > 0:
		w.promiseAnswer(o, &slot{channel: o.number, frames: protocol.AppendMethodFrame(nil, o.number, m), fulfilled: true})
	default:
		w.out = protocol.AppendMethodFrame(w.out, o.number, m)
	}
}

// sendOnChannel0 sends a connection-level method.
func (w *writer) sendOnChannel0(m protocol.Method) {
	w.out = protocol.AppendMethodFrame(w.out, 0, m)
}

// sendReturn sends a basic.return with its message, after the pending confirms of earlier messages and before its own confirm.
func (w *writer) sendReturn(number uint16, frames []byte) {
	if o := w.channel(number); o != nil && !o.closed {
		if o.confirms.touched {
			w.flushConfirms(o)
		}
		w.out = append(w.out, frames...)
	}
}

// errorTime is how long channel.close waits for the channel's messages to be requeued.
const errorTime = 3 * time.Second

// failChannel closes a channel for an error. It detaches the consumers, requeues their messages, and then sends channel.close after the
// channel's earlier replies.
func (w *writer) failChannel(c *channel, refusal *protocol.Error) {
	o := w.channels[c.number]
	if o == nil || o.channel != c || o.closed || w.refused {
		return
	}
	c.failed.Store(true) // the reader discards any partly read message
	w.logger.in(&w.env.Channels).Warn().Uint16("channel", c.number).Uint16("code", refusal.Code).Str("reason", refusal.Text).Stringer("method", refusal.Method).Msg("channel closed")
	c.closed.refused.Store(true)
	last := newSlot(c.number)
	w.promiseAnswer(o, last)
	tell := func() {
		if !last.fulfilled {
			w.fulfil(last, (*protocol.ChannelClose)(closeFor(refusal)))
		}
	}
	late := time.AfterFunc(errorTime, func() { w.box.order(func(*writer) { tell() }) })
	w.abandon(o, func() { late.Stop(); tell() })
	o.closed = true
	w.resume(c)
}

// refuseMethod closes the channel from the writer, or the connection if the error is a hard one.
func (w *writer) refuseMethod(o *writerChannel, refusal *protocol.Error, method protocol.MethodID) {
	if refusal.Method == 0 {
		refusal.Method = method
	}
	if refusal.Hard() {
		w.refuse(refusal)
		return
	}
	w.failChannel(o.channel, refusal)
}

// closeChannel handles the client's channel.close. close-ok is sent once the channel's resources are released.
func (w *writer) closeChannel(c *channel) {
	o := w.channels[c.number]
	if o == nil {
		return
	}
	last := newSlot(c.number)
	last.then = func(w *writer) {
		w.freeChannel(c)
		c.closed.answered.Store(time.Now().UnixNano())
		if o.successor != nil {
			w.reopenChannel(o.successor)
		}
	}
	w.promiseAnswer(o, last)
	answer := func() { w.fulfil(last, &protocol.ChannelCloseOk{}) }
	if o.closed { // both sides close at the same time
		answer()
		return
	}
	w.abandon(o, answer)
}

// abandon is leave for a channel that ends before its connection. It also forgets the channel's consumers, deliveries and confirms.
func (w *writer) abandon(o *writerChannel, then func()) {
	w.closeSettling()
	w.stopwatch.forget(o.number)
	for _, c := range o.consumers {
		w.tellConsumerGone(c)
	}
	clear(o.consumers)
	w.mark(o)
	o.unacked, o.waiting, o.sent = ledger.Ledger[delivered]{}, nil, 0
	o.confirms = confirms{}
	for _, c := range w.leave(o, then) {
		c.gone = true
		delete(w.consumers, c.id)
	}
}

// leave requeues everything the channel holds, and detaches and returns its consumers. then is called once their queues have done that.
func (w *writer) leave(o *writerChannel, then func()) (consumers []*consumer) {
	o.left = true
	open := 1
	done := func() {
		if open--; open == 0 {
			then()
		}
	}
	leave := map[uint64]*queue.Leave{} // by group
	for _, c := range w.consumers {
		if c.onChannel != o {
			continue
		}
		l := leave[c.group]
		if l == nil {
			l = &queue.Leave{Channel: o.number}
			leave[c.group] = l
		}
		l.Seen = append(l.Seen, queue.Seen{Consumer: c.id, Number: c.seen})
		consumers = append(consumers, c)
	}
	for id, l := range leave {
		l.Request = w.request(func(group.Event) { done() })
		if w.propose(id, l) {
			open++
		}
	}
	done()
	return consumers
}
