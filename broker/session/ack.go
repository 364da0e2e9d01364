package session

import (
	"math/bits"
	"strconv"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/ledger"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/protocol"
)

// ack is an acknowledgement as the client sent it: ack, nack or reject.
type ack struct {
	channel  uint16
	method   protocol.MethodID
	tag      uint64
	multiple bool
	requeue  bool
}

// alike reports whether a and b have the same effect on their messages.
func (a *ack) alike(b *ack) bool { return a.method == b.method && a.requeue == b.requeue }

// settling collects consecutive acknowledgements of one consumer into one command. Requeues are collected only within one method or commit.
type settling struct {
	consumer *consumer
	from, to uint64
	like     ack // method and requeue
}

// acknowledge settles messages, or refuses a tag that is not outstanding.
func (w *writer) acknowledge(a *ack) {
	o := w.channel(a.channel)
	if o == nil || o.closed {
		return
	}
	from, to := a.tag, a.tag
	if a.multiple {
		from = 0
	}
	all := a.multiple && a.tag == 0
	if all {
		to = queue.Everything
	}
	if !all && !w.outstanding(o, to) {
		w.failChannel(o.channel, &protocol.Error{
			Code: protocol.CodePreconditionFailed, Text: "unknown delivery tag " + strconv.FormatUint(a.tag, 10), Method: a.method,
		})
		return
	}
	if o.tx != nil {
		to = min(to, o.next-1)
		o.tx.count(&o.unacked, to, a)
		o.tx.add(from, to, a)
		w.mark(o)
		return
	}
	w.take(o, from, to, a)
	if a.requeue { // merged with the next, it could exceed a length limit, or be overtaken
		w.closeSettling()
	}
}

func (w *writer) outstanding(o *writerChannel, tag uint64) bool {
	return o.unacked.Has(tag) && (o.tx == nil || !o.tx.tags.Has(tag))
}

// take settles the delivery tags from..to of a channel.
func (w *writer) take(o *writerChannel, from, to uint64, a *ack) {
	if o.spans != nil {
		o.spanSettled(from, to, a.method)
	}
	o.unacked.Take(from, to, func(chunk *ledger.Chunk[delivered], taken uint64) {
		c := chunk.Item.consumer
		for taken != 0 {
			skip := bits.TrailingZeros64(taken)
			n := bits.TrailingZeros64(^(taken >> skip))
			number := chunk.Item.number + uint64(skip)
			w.settle(c, number, number+uint64(n)-1, a)
			o.sent -= c.share(n)
			if a.method == protocol.BasicAckID {
				w.countOf(c, stats.Ack, n)
			}
			if skip+n >= 64 {
				return
			}
			taken = taken >> (skip + n) << (skip + n)
		}
	})
	w.mark(o)
	if o.limit > 0 && w.telling == nil { // a delivery may submit the batch, which must have all of a commit first
		w.release(o)
	}
}

// settle adds deliveries of one consumer to the pending settlement.
func (w *writer) settle(c *consumer, from, to uint64, a *ack) {
	c.unacked -= int(to - from + 1)
	s := &w.settling
	if s.consumer == c && s.to+1 == from && s.like.alike(a) {
		s.to = to
		return
	}
	w.closeSettling()
	w.settling = settling{consumer: c, from: from, to: to, like: *a}
}

// closeSettling turns the pending settlement into a command.
func (w *writer) closeSettling() {
	s := w.settling
	if s.consumer == nil {
		return
	}
	w.settling = settling{}
	c := s.consumer
	if w.telling != nil {
		w.telling(c.group)
	}
	switch b := w.backend(c.group); {
	case b == nil:
	case s.like.method == protocol.BasicAckID:
		w.acknowledged(b, &s)
	default:
		c.deferred = 0
		command := rejectOrRequeue(c.id, &s)
		if _, rejects := command.(*queue.Reject); rejects && c.letters {
			w.lastLetter = time.Now()
		}
		b.Do(command)
	}
	w.forget(c)
}

// earlyFrom is how often a consumer must have waited for a sync before its acks are applied ahead of the sync. Deferred acks of transient
// messages count too: the next such message would wait for their sync. Early acks have a cost: after a crash, some messages are
// flagged as redelivered that the consumer may never have received. The same holds for a connection's gets from one queue.
const earlyFrom = 100

// acknowledged submits a consumer's acks to its queue, and specifies whether they may be deferred or applied early.
func (w *writer) acknowledged(b *dispatch.Backend, s *settling) {
	w.lazyAcks = true
	c, n := s.consumer, int(s.to-s.from+1)
	settle := queue.Settle{Consumer: c.id, From: s.from, To: s.to}
	allowed := dispatch.Lenience{Deferrable: c.mayDefer(n)}
	switch {
	case c.waited >= earlyFrom:
		if c.ahead += n; (c.ahead <= queue.EarlyMax || c.queueType == stats.Stream) && w.telling == nil {
			allowed.Early = true
		} else {
			c.ahead = 0
		}
	case (!allowed.Deferrable || c.expendable) && c.mayGoAhead:
		c.waited++
	}
	if !allowed.Deferrable {
		c.deferred = 0
	}
	if c.waited >= earlyFrom {
		b.DoLeniently((*queue.SettleEarly)(&settle), allowed)
	} else {
		b.DoLeniently(&settle, allowed)
	}
}

// mayDefer counts n acks and reports whether they may wait for the next sync. They delay no delivery as long as half of the consumer's
// prefetch is free without them.
func (c *consumer) mayDefer(n int) bool {
	c.deferred += n
	limit := int(prefetch(uint16(c.prefetch), c.onChannel.limit))
	return !c.gone && (limit == 0 || c.noAck || c.unacked+c.deferred <= limit/2)
}

// rejectOrRequeue returns the command for messages that the client has nacked, rejected or recovered.
func rejectOrRequeue(id uint32, s *settling) queue.Command {
	switch {
	case s.like.method == protocol.BasicRecoverID:
		return &queue.Return{Consumer: id, From: s.from, To: s.to, Cause: queue.CauseRecover}
	case s.like.method == protocol.BasicNackID && s.like.requeue:
		return &queue.Return{Consumer: id, From: s.from, To: s.to, Cause: queue.CauseNack}
	case s.like.requeue:
		return &queue.Return{Consumer: id, From: s.from, To: s.to, Cause: queue.CauseReject}
	case s.like.method == protocol.BasicNackID:
		return &queue.Reject{Consumer: id, From: s.from, To: s.to, Cause: queue.CauseNack}
	}
	return &queue.Reject{Consumer: id, From: s.from, To: s.to, Cause: queue.CauseReject}
}

// requeueAll requeues everything a channel holds: unacknowledged deliveries, and those not yet sent to the client.
func (w *writer) requeueAll(o *writerChannel, cause queue.Cause) {
	w.closeSettling()
	for i := range o.waiting {
		h := &o.waiting[i]
		last := h.event.Number + uint64(h.event.Count) - 1
		w.propose(h.consumer.group, &queue.Return{Consumer: h.consumer.id, From: h.event.Number, To: last, Cause: queue.CauseUndelivered})
		w.drain(h.consumer, costOf(&h.event)) // frees its share of the consumer's window
	}
	o.waiting = nil
	holders := map[*consumer]uint64{} // highest number of each: deliveries still in flight are not requeued
	var order []*consumer             // by oldest message, since a quorum queue redelivers in requeue order
	o.unacked.Take(0, queue.Everything, func(chunk *ledger.Chunk[delivered], taken uint64) {
		c := chunk.Item.consumer
		c.unacked -= bits.OnesCount64(taken)
		if _, known := holders[c]; !known {
			order = append(order, c)
		}
		holders[c] = chunk.Item.number + uint64(bits.Len64(taken)) - 1
	})
	o.sent = 0
	w.mark(o)
	for _, c := range order {
		w.propose(c.group, &queue.Return{Consumer: c.id, To: holders[c], Cause: cause})
		w.forget(c)
	}
}

// recoverChannel requeues all unacknowledged deliveries, except those that the open transaction has settled.
func (w *writer) recoverChannel(number uint16) {
	o := w.channel(number)
	switch {
	case o == nil || o.closed:
	case o.tx == nil || len(o.tx.acks) == 0:
		w.requeueAll(o, queue.CauseRecover)
	default:
		for from, to := range o.tx.gaps() {
			w.take(o, from, to, &ack{method: protocol.BasicRecoverID, requeue: true})
		}
		w.closeSettling()
	}
}

// limitChannel sets the prefetch limit that all consumers of a channel share.
func (w *writer) limitChannel(number uint16, limit uint16) {
	if o := w.channel(number); o != nil && !o.closed && o.limit != limit {
		o.limit = limit
		for _, c := range o.consumers {
			if c.queueType != stats.Classic {
				continue // it started before the limit was set, and keeps its own
			}
			w.propose(c.group, &queue.Adjust{Consumer: c.id, Prefetch: prefetch(uint16(c.prefetch), limit)})
		}
		w.release(o)
	}
}
