package session

import (
	"bytes"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/protocol"
)

// stage is which frame of a published message is expected next.
type stage uint8

const (
	idle stage = iota
	wantsHeader
	wantsBody
)

// content is a message that is being received. Its slices are borrowed from the read buffer until detach.
type content struct {
	stage stage
	protocol.BasicPublish
	properties protocol.Properties
	body       []byte
	owned      bool // body is a copy, not borrowed
	listed     bool // it is in reader.partial
	skips      bool // the body is too large, and is only counted: size is what remains of it
	size       uint64
	claimed    int64 // bytes claimed from the Bodies budget
}

// bodyMax is the maximum body size, regardless of configuration.
const bodyMax = 512 << 20

const classBasic = 60

// basicPublish begins a content.
func (r *reader) basicPublish(c *channel, args []byte) {
	if err := c.content.Decode(args); err != nil {
		r.refuse(asRefusal(err), protocol.BasicPublishID)
		return
	}
	if r.requeued {
		r.awaitRequeues()
	}
	c.content.stage = wantsHeader
	r.borrow(c)
}

// borrow records that the channel's content borrows from the read buffer, once per burst.
func (r *reader) borrow(c *channel) {
	if !c.content.listed {
		c.content.listed = true
		r.partial = append(r.partial, c)
	}
}

// unexpected returns the error for a frame that does not belong to this stage.
func (s stage) unexpected() *protocol.Error {
	refusal := &protocol.Error{Code: protocol.CodeUnexpectedFrame, Method: protocol.BasicPublishID}
	switch s {
	case idle:
		refusal.Text, refusal.Method = "expected method frame, got non method frame instead", 0
	case wantsHeader:
		refusal.Text = "expected content header for class 60, got non content header frame instead"
	case wantsBody:
		refusal.Text = "expected content body, got non content body frame instead"
	}
	return refusal
}

func (r *reader) contentHeader(c *channel, f protocol.Frame) {
	ct := &c.content
	if r.env.Alarms.Active() {
		r.waitForRoom()
	}
	h, err := protocol.ParseContentHeader(f.Payload)
	if err == nil {
		err = r.checkHeader(&h)
	}
	if err != nil {
		r.refuse(asRefusal(err), protocol.BasicPublishID)
		return
	}
	if ct.skips = h.BodySize > r.env.MaxMessageSize; ct.skips && !ct.Immediate { // immediate is rejected first
		r.noteIgnored(f)
		r.fail(c, tooLarge(h.BodySize, r.env.MaxMessageSize), protocol.BasicPublishID)
		return
	}
	if ct.properties, err = protocol.ParseProperties(h.Properties); err != nil {
		r.refuse(asRefusal(err), protocol.BasicPublishID)
		return
	}
	if len(r.rates.sizes) > 0 {
		if refusal := r.rates.sizes.Refuse(h.BodySize, ct.properties); refusal != nil {
			r.noteIgnored(f)
			r.fail(c, refusal, protocol.BasicPublishID)
			return
		}
	}
	ct.stage, ct.size, ct.body, ct.owned, ct.claimed = wantsBody, h.BodySize, nil, false, 0
	r.borrow(c)
	if h.BodySize == 0 {
		r.publish(c)
	}
}

// waitForRoom stops reading from the connection while a memory or disk alarm is active. It runs when the client publishes, and sends
// connection.blocked if the client supports it.
func (r *reader) waitForRoom() {
	cleared, reason := r.env.Alarms.Cleared()
	if cleared == nil {
		return
	}
	if r.client.blocked {
		r.orderPassable(func(w *writer) { w.sendOnChannel0(&protocol.ConnectionBlocked{Reason: reason}) })
	}
	r.blocked.Store(true)
	r.publisher.Forget() // the alarm may be waiting for this memory
	if err := r.submitBurst(); err != nil {
		return
	}
	select {
	case <-cleared:
	case <-r.Session.torn:
	}
	r.blocked.Store(false)
	r.armed = false // the pause must not count as client silence
	if r.client.blocked && !r.limited.Load() {
		r.orderPassable(func(w *writer) { w.sendOnChannel0(&protocol.ConnectionUnblocked{}) })
	}
}

func (r *reader) checkHeader(h *protocol.ContentHeader) error {
	switch {
	case h.Class != classBasic:
		return protocol.Errorf(protocol.CodeUnexpectedFrame, "expected content header for class 60, got one for class %d instead", h.Class)
	case h.Weight != 0:
		return wantsHeader.unexpected()
	case h.BodySize > bodyMax:
		return protocol.Errorf(protocol.CodeFrameError, "content body size %d exceeds maximum allowed size %d", h.BodySize, bodyMax)
	}
	return nil
}

func tooLarge(size, limit uint64) *protocol.Error {
	if limit >= bodyMax {
		return protocol.PreconditionFailed("message size %d is larger than max size %d", size, limit)
	}
	return protocol.PreconditionFailed("message size %d is larger than configured max size %d", size, limit)
}

func (r *reader) contentBody(c *channel, f protocol.Frame) {
	ct := &c.content
	if uint64(len(ct.body))+uint64(len(f.Payload)) > ct.size {
		r.refuse(protocol.Errorf(protocol.CodeFrameError, "content body frame exceeds remaining content size"), protocol.BasicPublishID)
		return
	}
	if ct.skips { // as in RabbitMQ, the client can finish its publish before the connection is closed
		if ct.size -= uint64(len(f.Payload)); ct.size == 0 {
			r.fail(c, noImmediate(), protocol.BasicPublishID)
		}
		return
	}
	if ct.body == nil && uint64(len(f.Payload)) == ct.size {
		ct.body, ct.owned = f.Payload, false // the whole body: no copy. Empty frames may have preceded it
	} else if !r.gather(c, f.Payload) {
		return
	}
	if uint64(len(ct.body)) == ct.size {
		r.bodies.whole += ct.claimed
		body, owned := ct.body, ct.owned
		r.publish(c)
		r.message.Body, ct.body = nil, nil
		if owned {
			recycleBody(body)
		}
	}
}

// The buffer for a body of several frames is allocated in one step up to bodyAtOnce, but never more than bodyAhead times the bytes
// received, so a claimed size alone costs no memory. For longer bodies the buffer doubles.
const (
	bodyAtOnce = 4 << 20
	bodyAhead  = 64
)

// add appends a copy of part to the body.
func (c *content) add(part []byte) {
	if have := len(c.body) + len(part); have > cap(c.body) {
		room := max(2*have, min(bodyAhead*have, bodyAtOnce))
		c.body = append(bodyMemory(room, int(c.size)), c.body...)
	}
	c.body, c.owned = append(c.body, part...), true
}

// detach copies the bytes that incomplete contents borrow, before the read buffer is reused.
func (r *reader) detach() {
	for _, c := range r.partial {
		ct := &c.content
		ct.listed = false
		if ct.stage == idle {
			continue
		}
		ct.Exchange, ct.RoutingKey = bytes.Clone(ct.Exchange), bytes.Clone(ct.RoutingKey)
		ct.properties = bytes.Clone(ct.properties)
		if !ct.owned && ct.body != nil {
			ct.body, ct.owned = bytes.Clone(ct.body), true
		}
	}
	clear(r.partial)
	r.partial = r.partial[:0]
}

// publish checks and routes a complete message, and adds it to the batch of each target group.
func (r *reader) publish(c *channel) {
	ct := &c.content
	ct.stage, ct.claimed = idle, 0
	if c.tx != nil {
		r.noteSequence(c)
	}
	if len(r.delayed) > 0 {
		r.noteOvertaken(c)
	}
	if !r.mayRoute(c) {
		r.rejectUnrouted(c)
		return
	}
	m := &r.message
	m.Head = message.Head{} // field by field: a literal is built on the stack and copied
	m.Priority, m.Sealer = message.NoPriority, r.sealer
	m.Exchange, m.RoutingKey, m.Props, m.Body = ct.Exchange, ct.RoutingKey, ct.properties, ct.body
	var began, routed time.Time
	if r.env.Tracer != nil {
		began = time.Now()
	}
	route, more, refusal := r.resolve(c, m)
	if refusal == nil && route.Paced != nil {
		refusal = limits.Sizes{}.With(route.Paced...).Refuse(ct.size, ct.properties)
	}
	if refusal == nil && c.tx != nil {
		refusal = c.tx.claim(&r.env.Budgets.Transactions, r.env.Settings.TxMessageMax, route, m)
	}
	if refusal != nil {
		r.unsent(ct.properties)
		r.fail(c, refusal, protocol.BasicPublishID)
		return
	}
	if r.directReply(c, m, more) && route.Empty() {
		r.count(c, replied)
		r.countUnrouted(m)
		if c.confirm {
			r.confirmUnrouted(c.number, c.next)
			c.next++
		}
		if r.rates.any {
			r.payReply(c)
		}
		return
	}
	if (r.rates.any || route.Paced != nil) && !r.admitMessage(c, route) {
		r.rejectUnrouted(c)
		return
	}
	r.count(c, route)
	if route.Empty() {
		r.countUnrouted(m)
	}
	if r.env.Tracer != nil {
		routed = time.Now()
	}
	if r.publisher.Traced() {
		r.tracePublished(c, route, m)
	}
	if c.tx != nil {
		c.tx.publish(r, c, route, m)
	} else {
		r.send(c, route, m)
	}
	if r.env.Tracer != nil {
		r.spanPublished(route, m, began, routed)
	}
}

// send submits a message to its groups. An unroutable one is returned and confirmed here, as the client requested.
func (r *reader) send(c *channel, route *routing.Route, m *message.Message) {
	if c.consumed != 0 {
		r.awaitRoomFromAcks(c, route, m)
	}
	number := uint64(0)
	if c.confirm {
		number = c.next
		c.next++
		r.stopwatch.start(c.number, number)
		if r.env.Nack != nil && r.env.Nack() {
			if m.Flags&message.FlagProducer != 0 {
				r.door.Unsent(m.Sequence)
			}
			r.orderPassable(func(w *writer) { w.refusedPublish(c.number, 0, number, 1) })
			return
		}
	}
	if route.Unroutable && c.content.Mandatory {
		r.returnMessage(c, m)
		if m.Flags&message.FlagProducer != 0 {
			r.door.Unsent(m.Sequence)
		}
	}
	if route.Empty() {
		if c.confirm {
			r.confirmUnrouted(c.number, number)
		}
		return
	}
	if err := r.publisher.Publish(c.number, number, route, m); err != nil {
		r.refuse(asRefusal(err), protocol.BasicPublishID)
		return
	}
	r.published.add(route, len(m.Props)+len(m.Body), c.confirm)
	if len(route.Groups) > 1 && c.confirm {
		groups := make([]uint64, len(route.Groups))
		for i := range groups {
			groups[i] = route.Groups[i].Group
		}
		r.orderPassable(func(w *writer) { w.expect(c.number, number, groups) })
	}
}

// appendReturn appends the basic.return frames for an unroutable mandatory message.
func (r *reader) appendReturn(frames []byte, c *channel, m *message.Message) []byte {
	frames = protocol.AppendMethodFrame(frames, c.number, &protocol.BasicReturn{
		ReplyCode: protocol.CodeNoRoute, ReplyText: []byte("NO_ROUTE"), Exchange: m.Exchange, RoutingKey: m.RoutingKey,
	})
	return protocol.AppendContent(frames, c.number, m.Props, m.Body, r.frameMax)
}

// returnMessage sends basic.return for an unroutable mandatory message.
func (r *reader) returnMessage(c *channel, m *message.Message) {
	frames := r.appendReturn(nil, c, m)
	r.orderPassable(func(w *writer) { w.sendReturn(c.number, frames) })
	r.orders[len(r.orders)-1].bytes = len(frames)
}

// confirmUnrouted orders the confirm of a message that needs no group's answer. Consecutive messages share one order.
func (r *reader) confirmUnrouted(channel uint16, number uint64) {
	r.closeAcks()
	if n := len(r.orders); n > 0 {
		if last := &r.orders[n-1].unrouted; last.count > 0 && last.channel == channel && last.first+uint64(last.count) == number {
			last.count++
			return
		}
	}
	r.orders = append(r.orders, order{unrouted: unroutedSpan{channel: channel, first: number, count: 1}})
}
