package session

import (
	"cmp"
	"maps"
	"net"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/scratch"
)

// heldBack is deliveries that wait because the channel's global prefetch limit is reached.
type heldBack struct {
	consumer *consumer
	event    group.Event
}

// deliver sends messages to a consumer.
func (w *writer) deliver(e *group.Event) {
	if c := w.consumers[e.Consumer]; c != nil && !c.gone {
		w.deliverTo(c, e)
	}
}

func (w *writer) deliverTo(c *consumer, e *group.Event) {
	if c.onChannel.left && !e.NoAck {
		return // its deliveries have been requeued
	}
	if c.held {
		c.early = append(c.early, *e)
		return
	}
	o := c.onChannel
	if o.limits(c) && (len(o.waiting) > 0 || o.sent+int(e.Count) > int(o.limit)) {
		o.waiting = append(o.waiting, heldBack{consumer: c, event: *e})
		w.release(o)
		return
	}
	w.pass(c, e)
}

// holdBack delays the deliveries to a new consumer while its consume-ok is queued behind earlier replies.
func (w *writer) holdBack(o *writerChannel, c *consumer) {
	if len(o.slots) == 0 || o.closed {
		return
	}
	c.held = true
	o.slots[len(o.slots)-1].then = func(w *writer) {
		early := c.early
		c.held, c.early = false, nil
		for i := range early {
			w.deliverTo(c, &early[i])
		}
		if c.gone {
			w.returnHeld(c)
			w.forget(c)
		}
	}
}

// release sends as many held-back deliveries as the channel's global prefetch limit allows.
func (w *writer) release(o *writerChannel) {
	for len(o.waiting) > 0 {
		h := &o.waiting[0]
		room := int64(h.event.Count)
		if o.limit > 0 {
			room = int64(o.limit) - int64(o.sent)
		}
		if room <= 0 {
			return
		}
		if room >= int64(h.event.Count) {
			o.waiting = o.waiting[1:] // first: an unreadable message cancels its consumer, which modifies the list
			w.pass(h.consumer, &h.event)
			continue
		}
		part := cut(&h.event, uint32(room))
		w.pass(h.consumer, &part)
	}
	o.waiting = nil
}

// returnHeld requeues the deliveries held back from a consumer that is ending. The client has never seen them.
func (w *writer) returnHeld(c *consumer) {
	o := c.onChannel
	back := w.endThrottle(c)
	held := len(o.waiting)
	o.waiting = slices.DeleteFunc(o.waiting, func(h heldBack) bool { return h.consumer == c })
	if back || c.skipped || held > len(o.waiting) {
		w.returnUnseen(c)
		w.release(o)
	}
}

// returnAllHeld requeues all held-back deliveries at teardown, which would otherwise requeue them as if they had been delivered. The
// channels are left as by channel.close, which keeps them behind the deliveries that were sent. When the broker is stopping, those must not
// count as failed and auto-delete queues must stay, so both are left to queue.Down.
func (w *writer) returnAllHeld(stopping bool) {
	withdraw := func(c *consumer) {
		switch q := w.env.Editor.Catalog().QueueByID(c.queue); {
		case c.gone, c.onChannel.left:
		case !stopping:
			w.leaveAll()
		case q == nil || !q.AutoDelete:
			c.gone = true
			w.propose(c.group, &queue.Detach{Consumer: c.id}) // first, or it would get them again
			w.returnUnseen(c)
		}
	}
	for _, o := range w.channels {
		for _, h := range o.waiting {
			withdraw(h.consumer)
		}
		o.waiting = nil
	}
	for _, c := range w.consumers {
		if w.endsResting(c) || c.skipped {
			withdraw(c)
		}
	}
}

// leaveAll leaves every channel, because what one requeues may be given to another. Consumers whose queues would not get it back are
// detached first. The newest go first, so that a single active consumer is not succeeded by one of this connection.
func (w *writer) leaveAll() {
	consumers := slices.SortedFunc(maps.Values(w.consumers), func(a, b *consumer) int { return cmp.Compare(b.id, a.id) })
	for _, c := range consumers {
		if c.queueNoAck {
			w.propose(c.group, &queue.Detach{Consumer: c.id})
		}
	}
	for _, c := range consumers {
		if !c.onChannel.left {
			w.leave(c.onChannel, func() {})
		}
	}
}

// returnUnseen requeues the deliveries that an ended consumer has not been sent. None of them is sent afterwards, wherever it is still queued.
func (w *writer) returnUnseen(c *consumer) {
	c.withdrawn = true
	w.propose(c.group, &queue.Return{Consumer: c.id, From: c.seen + 1, To: queue.Everything, Cause: queue.CauseUndelivered})
}

// send sends the messages of one event, skipping any that cannot be read.
func (w *writer) send(c *consumer, e *group.Event) {
	if c.withdrawn && !e.NoAck {
		return
	}
	if w.mute || w.broken || !e.NoAck && (w.stop.refusal != nil || c.noAck && (w.stop.begun || w.torn)) { // sending would earn credit for more, and might settle them
		c.skipped = c.skipped || c.noAck && !e.NoAck
		return
	}
	sent, err := w.encode(c, e)
	if err == nil {
		w.sent(c, e)
		return
	}
	rest := *e
	if sent > 0 {
		part := cut(&rest, sent)
		w.sent(c, &part)
	}
	one := cut(&rest, 1)
	w.unreadable(c, &one, err)
	if one.Stream {
		w.logger.Warn().Str("vhost", w.vhost).Str("queue", c.name).Uint64("offset", one.Ready).Msg("a stream consumer is cancelled at an unreadable message")
	}
	w.drain(c, costOf(&one))
	if rest.Count > 0 && !c.withdrawn {
		w.send(c, &rest)
	}
}

// sent records messages that were encoded.
func (w *writer) sent(c *consumer, e *group.Event) {
	w.recordDelivery(c, e)
	c.messages += int64(e.Count)
	w.drain(c, costOf(e))
}

// framesRoom is roughly how many bytes the frames of a delivery add to its record.
const framesRoom = 128

// encode encodes the messages of one event in order. It stops at the first that cannot be read.
func (w *writer) encode(c *consumer, e *group.Event) (encoded uint32, err error) {
	o := c.onChannel
	d := protocol.Delivery{Redelivered: e.Redelivered}
	var m message.Message
	var buffers streamBuffers
	data, traced := e.Data, w.traced()
	w.out = scratch.Grow(w.out, min(len(data)+int(e.Count)*framesRoom, outMax-len(w.out)))
	for i := range e.Count {
		if err := w.parse(c, data, &m); err != nil {
			return i, err
		}
		if m.Flags&message.FlagRedelivered != 0 && !e.Stream {
			d.Redelivered = true
		}
		switch {
		case e.Stream:
			m.Props = buffers.streamed(m.Props, e.Ready+uint64(i), m.Flags&message.FlagCounts != 0)
		case e.Acquired > 0 || e.Deliveries > 0:
			m.Props = withCounts(m.Props, e)
		}
		d.Tag, d.Exchange, d.RoutingKey, d.Properties, d.Body = o.next+uint64(i), m.Exchange, m.RoutingKey, m.Props, m.Body
		if traced {
			w.env.Events.Delivered(w.passing(o.number, &m), c.name, d.Redelivered)
		}
		if w.env.Tracer != nil {
			w.spanDelivered(c, &m, d.Tag)
		}
		w.encodeDelivery(o.number, c.prefix, &d)
		if len(w.out) >= outMax {
			w.write()
		}
		if i+1 < e.Count {
			data = data[e.Stride:]
		}
	}
	c.expendable = queue.Expendable(&m)
	return e.Count, nil
}

// bodyShort is the body size that still fits in the spare capacity of a full output buffer.
const bodyShort = 2 << 10

// encodeDelivery adds a delivery to the output. A long body is written a few frames at a time, so that it is never copied as a whole.
func (w *writer) encodeDelivery(channel uint16, prefix protocol.DeliverPrefix, d *protocol.Delivery) {
	if len(d.Body) <= bodyShort {
		w.out = prefix.Append(w.out, d, w.frameMax)
		return
	}
	if len(d.Body) >= outMax && w.frameMax >= outMax && w.conn.gathers() {
		w.writeLong(channel, prefix, d)
		return
	}
	w.out = scratch.Grow(w.out, bodyShort+len(d.Properties)+min(len(d.Body), 2*outMax))
	w.out = prefix.AppendHead(w.out, d)
	for part := range slices.Chunk(d.Body, int(w.frameMax-protocol.FrameOverhead)) {
		if len(w.out) >= outMax && len(part) > bodyShort {
			w.write()
		}
		w.out = protocol.AppendBodyFrames(w.out, channel, part, w.frameMax)
	}
}

// writeLong writes the buffered output and a delivery, without copying the body.
func (w *writer) writeLong(channel uint16, prefix protocol.DeliverPrefix, d *protocol.Delivery) {
	w.out = prefix.AppendHead(w.out, d)
	var parts net.Buffers
	from := 0
	for part := range slices.Chunk(d.Body, int(w.frameMax-protocol.FrameOverhead)) {
		w.out = protocol.AppendFrameHead(w.out, protocol.FrameBody, channel, uint32(len(part)))
		parts, from = append(parts, w.out[from:], part), len(w.out)
		w.out = append(w.out, protocol.FrameEnd)
	}
	parts = append(parts, w.out[from:])
	w.transmit(func() error { return w.conn.writeAll(parts) })
}

// recordDelivery records messages that have been delivered to the client.
func (w *writer) recordDelivery(c *consumer, e *group.Event) {
	o := c.onChannel
	first := o.next
	o.next += uint64(e.Count)
	c.seen = e.Number + uint64(e.Count) - 1
	w.countOf(c, c.handedOver(), int(e.Count))
	if e.Redelivered {
		w.countOf(c, stats.Redeliver, int(e.Count))
	}
	if e.NoAck {
		return
	}
	c.unacked += int(e.Count)
	if c.noAck { // see queue.Attach.Automatic
		w.settle(c, e.Number, c.seen, &ack{method: protocol.BasicAckID})
		if c.keyed { // before the client has them: it may immediately publish the same key again
			w.closeSettling()
			w.flush()
		}
		return
	}
	o.sent += c.share(int(e.Count))
	if o.unacked.Extend(first, int(e.Count), func(d *delivered, distance uint64) bool { return d.consumer == c && d.number+distance == e.Number }) {
		return
	}
	for done := uint64(0); done < uint64(e.Count); done += ledger.Width {
		n := min(uint64(e.Count)-done, ledger.Width)
		o.unacked.Push(first+done, int(n), delivered{consumer: c, number: e.Number + done})
	}
}

// withCounts adds the headers in which a quorum queue reports earlier deliveries.
func withCounts(props []byte, e *group.Event) []byte {
	properties := protocol.Properties(props)
	headers, _ := properties.Headers()
	counted := without(headers, "x-delivery-count", "x-acquired-count")
	counted = protocol.AppendField(counted, "x-acquired-count", int64(cmp.Or(e.Acquired, e.Deliveries))) // a dead letter reports its failed deliveries until it is requeued
	if e.Deliveries > 0 {
		counted = protocol.AppendField(counted, "x-delivery-count", int64(e.Deliveries))
	}
	return protocol.AppendWithHeaders(nil, properties, counted)
}

// got replies to basic.get with a message.
func (w *writer) got(o *writerChannel, c *consumer, e *group.Event) {
	if c.noAck && !e.NoAck && (w.mute || w.broken || w.torn) { // it cannot be both sent and settled: the teardown requeues it
		return
	}
	var m message.Message
	if err := w.parse(c, e.Data, &m); err != nil {
		w.unreadable(c, e, err)
		w.refuseMethod(o, w.unavailable(c.name), protocol.BasicGetID)
		return
	}
	if e.Acquired > 0 || e.Deliveries > 0 {
		m.Props = withCounts(m.Props, e)
	}
	redelivered := e.Redelivered || m.Flags&message.FlagRedelivered != 0
	if w.traced() {
		w.env.Events.Delivered(w.passing(o.number, &m), c.name, redelivered)
	}
	w.out = protocol.AppendMethodFrame(w.out, o.number, &protocol.BasicGetOk{
		DeliveryTag: o.next, Redelivered: redelivered,
		Exchange: m.Exchange, RoutingKey: m.RoutingKey, MessageCount: uint32(e.Ready),
	})
	w.out = protocol.AppendContent(w.out, o.number, m.Props, m.Body, w.frameMax)
	w.recordDelivery(c, e)
	w.takeGot(c, len(m.Props)+len(m.Body))
}

// cancelInOrder is cancelled, except that a stream's reader first gets what waits for it before an unreadable message.
func (w *writer) cancelInOrder(e *group.Event) {
	if c := w.consumers[e.Consumer]; c != nil && c.reads() && c.queueType == stats.Stream && e.Outcome == queue.Empty && len(c.early) > 0 {
		c.early = append(c.early, *e)
		return
	}
	w.cancelled(e)
}

// cancelled handles a consumer that its queue has cancelled, and notifies the client if it supports that.
func (w *writer) cancelled(e *group.Event) {
	c := w.consumers[e.Consumer]
	if c == nil {
		return
	}
	if c.gone || c.getter {
		if e.Outcome == queue.TimedOut && !c.onChannel.closed { // no consumer to cancel
			w.failChannel(c.onChannel.channel, tooSlow(c, int64(e.Number), w.env.Editor.ConsumerTimeoutMs))
		}
		return
	}
	w.tellConsumerGone(c)
	w.returnHeld(c)
	w.dropConsumer(c)
	if e.Outcome == queue.Empty { // its queue still has the consumer
		w.detachWithRetry(c, func() { w.returnUnseen(c) })
	}
	switch {
	case c.onChannel.closed:
	case e.Outcome == queue.TimedOut && (!w.client.cancelNotify || w.env.Settings.CloseOnTimeout):
		w.failChannel(c.onChannel.channel, tooSlow(c, int64(e.Number), w.env.Editor.ConsumerTimeoutMs))
	case w.client.cancelNotify:
		w.reply(c.onChannel.number, &protocol.BasicCancel{ConsumerTag: c.tag, NoWait: true})
	}
}

// tooSlow returns the channel error for a consumer that did not acknowledge in time. RabbitMQ reports the timeout only if it is the
// consumer's own or the default.
func tooSlow(c *consumer, ms, fallback int64) *protocol.Error {
	if c.timeoutMs == 0 && ms != fallback {
		ms = -1
	}
	return protocol.PreconditionFailed("delivery acknowledgement on channel %d timed out. Timeout value used: %d ms. This timeout value can be configured, see consumers doc guide to learn more", c.onChannel.number, ms)
}

func (w *writer) dropConsumer(c *consumer) {
	c.gone = true
	w.mark(c.onChannel)
	if c.onChannel.consumers[c.tag] == c {
		delete(c.onChannel.consumers, c.tag)
	}
	w.forget(c)
}

// forget drops a consumer that has ended, or stood for a basic.get, once it holds no messages. Until then it stays listed, so that closing
// its channel can requeue them.
func (w *writer) forget(c *consumer) {
	if (c.gone || c.getter) && c.unacked == 0 && !c.held {
		delete(w.consumers, c.id)
	}
}
