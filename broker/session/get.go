package session

import (
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

func (r *reader) basicGet(c *channel, m *protocol.BasicGet) {
	if r.repliesTo(m.Queue) {
		r.fail(c, protocol.Errorf(protocol.CodeNotImplemented, "basic.get not supported by volatile queue '%s' in vhost '%s'", m.Queue, r.vhost), m.ID())
		return
	}
	q := r.readable(c, m.Queue, m.ID())
	if q == nil {
		return
	}
	r.takeGet(c, q)
	if r.relayed {
		r.relayed = false
		r.orderPassable(func(w *writer) { w.lastLetter = time.Now() })
	}
	r.park(c)
	r.orderAfterPublishes(func(w *writer) { w.get(c, q, m.NoAck) })
	r.orders[len(r.orders)-1].lazy = true
	r.confineOrder(c)
}

// get handles basic.get.
func (w *writer) get(ch *channel, q *topology.Queue, noAck bool) {
	o := w.open(ch)
	if o == nil {
		return
	}
	c := w.newConsumer(o, q)
	c.getter, c.noAck, c.queueNoAck = true, noAck, noAck && !w.queueMustRetain(q, len(o.slots) > 0)
	c.mayGoAhead = c.mayGoAhead && !noAck // a crash must not bring such a message back
	w.next(o, c, time.Now())
}

// A client that rejects a message and immediately polls the dead-letter queue finds it there, as with RabbitMQ: a get on an empty queue is
// retried for as long as a letter may be in flight. What it has published through a deduplicating exchange travels the same way.
const (
	letterTime  = 30 * time.Millisecond
	letterPause = time.Millisecond
)

// next requests the next message for a basic.get that arrived at since.
func (w *writer) next(o *writerChannel, c *consumer, since time.Time) {
	if o.closed || w.broken || c.noAck && w.stop.refusal != nil { // closed in the meantime, or the message could not be sent
		w.resume(o.channel)
		delete(w.consumers, c.id)
		return
	}
	get := queue.Get{Queue: queue.ID(c.queue), Consumer: c.id, Channel: o.number, NoAck: c.queueNoAck, Automatic: c.noAck && !c.queueNoAck}
	var ahead bool
	if c.mayGoAhead {
		get.Early, ahead = w.polls.next(c.queue)
	}
	if get.Early {
		c.waited = earlyFrom // otherwise the next get would wait for this message's ack
	}
	if !ahead || w.lazyAcks && time.Since(w.lastLetter) < letterTime { // syncIfEmpty would use up the time for retries
		w.hasten()
	}
	if ahead && w.lazyAcks {
		get.Request = w.request(func(e group.Event) { w.syncIfEmpty(o, c, &e, since) })
	} else {
		get.Request = w.request(func(e group.Event) { w.received(o, c, &e, since) })
	}
	if b := w.backend(c.group); b != nil {
		b.ReceiveMessage(&get, ahead)
		if c.noAck {
			w.stop.gets++
		}
	}
}

// syncIfEmpty is received for a get that ran ahead of the sync of earlier acks. A client that is told that a queue is empty takes its work
// for done, so that answer waits for them.
func (w *writer) syncIfEmpty(o *writerChannel, c *consumer, e *group.Event, since time.Time) {
	if e.Kind != queue.Got && !o.closed && !w.torn {
		w.hasten()
		synced := w.request(func(group.Event) { w.received(o, c, e, since) })
		if w.propose(c.group, &queue.Detach{Request: synced}) { // has no other effect: there is no consumer 0
			return
		}
	}
	w.received(o, c, e, since)
}

// received handles the queue's answer to a basic.get that arrived at since.
func (w *writer) received(o *writerChannel, c *consumer, e *group.Event, since time.Time) {
	if c.noAck {
		defer w.endNoAckGet()
	}
	again := func(w *writer) { w.next(o, c, since) }
	empty := e.Kind != queue.Got && e.Outcome == queue.Empty
	if empty && !o.closed && time.Since(w.lastLetter) < letterTime {
		time.AfterFunc(letterPause, func() { w.box.order(again) })
		return
	}
	if w.retryUnknownQueue(o, c.queue, e, since, again) || w.skipDropped(o, c, e) {
		return
	}
	if c.mayGoAhead && (empty || e.Kind == queue.Got) {
		w.polls.noteAnswer(c.queue)
	}
	switch {
	case o.closed, o.left && e.Kind == queue.Got && !e.NoAck: // its message was requeued as one that the client has not seen
		w.resume(o.channel)
	case e.Kind == queue.Got && len(o.slots) > 0:
		w.answerGetLater(o, c, *e)
	default:
		w.answerGet(o, c, e)
	}
}

// skipDropped starts a basic.get anew if its message was damaged and dropped, and reports whether it did. Closing the channel instead would
// count against the delivery limit of the intact messages that the client holds.
func (w *writer) skipDropped(o *writerChannel, c *consumer, e *group.Event) bool {
	if e.Outcome != queue.Unavailable || e.Count == 0 || o.closed || w.torn {
		return false
	}
	q := w.env.Editor.Catalog().QueueByID(c.queue)
	if q == nil {
		return false
	}
	delete(w.consumers, c.id)
	w.get(o.channel, q, c.noAck)
	return true
}

// answerGetLater replies after the channel's earlier replies. The message gets its delivery tag only then: deliveries overtake it
// meanwhile, and a multiple ack for one of them must not cover it.
func (w *writer) answerGetLater(o *writerChannel, c *consumer, e group.Event) {
	w.promiseAnswer(o, &slot{channel: o.number, fulfilled: true, then: func(w *writer) {
		if !o.left || e.NoAck { // otherwise it was requeued, and the channel is not waiting
			w.answerGet(o, c, &e)
		}
	}})
}

// answerGet replies to basic.get with the queue's answer.
func (w *writer) answerGet(o *writerChannel, c *consumer, e *group.Event) {
	defer w.resume(o.channel)
	switch {
	case e.Kind == queue.Got:
		w.got(o, c, e)
	case e.Outcome == queue.Empty:
		w.countOf(c, stats.GetEmpty, 1)
		w.replyOn(o, &protocol.BasicGetEmpty{})
	case e.Outcome == queue.SingleActive:
		w.refuseMethod(o, protocol.ResourceLocked("cannot obtain access to locked queue '%s' in vhost '%s'. basic.get operations are not supported by <<\"quorum\">> queues with single active consumer", c.name, w.vhost), protocol.BasicGetID)
	case e.Outcome == queue.Unavailable:
		w.refuseMethod(o, w.unavailable(c.name), protocol.BasicGetID)
	default:
		w.refuseMethod(o, w.missing(c.name), protocol.BasicGetID)
	}
	if c.unacked == 0 {
		delete(w.consumers, c.id)
	}
}
