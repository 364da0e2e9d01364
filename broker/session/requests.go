package session

import (
	"cmp"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// open returns the writer's state of a channel that is still open. Otherwise it resumes the parked channel and returns nil.
func (w *writer) open(c *channel) *writerChannel {
	o := w.channels[c.number]
	if o == nil || o.channel != c || o.closed {
		w.resume(c)
		return nil
	}
	return o
}

// missing returns the error for a queue that does not exist.
func (s *Session) missing(name string) *protocol.Error {
	return protocol.NotFound("no queue '%s' in vhost '%s'", name, s.vhost)
}

// unavailable returns the error for a queue whose group has no leader.
func (s *Session) unavailable(name string) *protocol.Error {
	return topology.Unanswered(s.vhost, name)
}

// consume attaches a consumer, and replies once the queue has registered it.
func (w *writer) consume(ch *channel, wish *consumeRequest) {
	o := w.open(ch)
	if o == nil {
		return
	}
	tag := wish.ConsumerTag
	if tag == "" {
		tag = topology.RandomName("amq.ctag-")
	}
	if o.consumers[tag] != nil {
		w.refuseMethod(o, reusedTag(tag), protocol.BasicConsumeID)
		return
	}
	if limit := w.env.Settings.ConsumerMax; limit > 0 && len(o.consumers) >= limit {
		w.refuseMethod(o, protocol.Errorf(protocol.CodeNotAllowed, "reached maximum (%d) of consumers per channel", limit), protocol.BasicConsumeID)
		return
	}
	if wish.NoAck {
		w.hadNoAckConsumer.Store(true) // before the limits are read
	}
	w.refreshRates()
	c := w.newConsumer(o, wish.queue)
	c.tag, c.noAck, c.exclusive, c.prefetch, c.timeoutMs = tag, wish.NoAck, wish.Exclusive, int(wish.prefetch), wish.timeoutMs
	c.prefix = protocol.NewDeliverPrefix(o.number, tag)
	c.queueNoAck = c.noAck && !w.queueMustRetain(wish.queue, w.paces(c) || len(o.slots) > 0)
	c.window = w.firstWindow(c, wish.queue)
	o.consumers[tag] = c
	w.mark(o)
	w.attach(o, c, wish, time.Now())
}

// queueMustRetain reports whether a queue must retain the deliveries in flight to a no-ack client. It must if the leader may change, an
// encryption key may be missing, or deliveries are held back by a limit or behind earlier replies. So must a durable auto-delete queue,
// whose consumers cannot be ended ahead of a stop.
func (w *writer) queueMustRetain(q *topology.Queue, held bool) bool {
	return !w.env.old() && (w.keys != nil || held || (w.env.Replicated || q.AutoDelete) && q.Lasting())
}

// attach asks the group to register a consumer. since is when the basic.consume arrived.
func (w *writer) attach(o *writerChannel, c *consumer, wish *consumeRequest, since time.Time) {
	if o.closed || c.noAck && w.stop.begun { // closed in the meantime, or about to be
		if !o.closed && !wish.NoWait { // it ends like those before it; without an answer, the next one would be taken for its own
			w.replyOn(o, &protocol.BasicConsumeOk{ConsumerTag: c.tag})
		}
		w.resume(o.channel)
		w.dropConsumer(c)
		return
	}
	if c.forbidden {
		w.dropConsumer(c)
		w.refuseMethod(o, protocol.AccessRefused("read access to queue '%s' in vhost '%s' refused for user '%s'", c.name, w.vhost, w.principal.Name()), protocol.BasicConsumeID)
		return
	}
	request := w.request(func(e group.Event) {
		again := func(w *writer) { w.attach(o, c, wish, since) }
		if w.retryUnknownQueue(o, c.queue, &e, since, again) || w.retryExclusiveUse(wish, e.Outcome, since, again) {
			return
		}
		w.attached(o, c, wish, e.Outcome)
		w.resume(o.channel)
	})
	w.propose(c.group, &queue.Attach{
		Queue: queue.ID(c.queue), Consumer: c.id, Request: request, Channel: o.number, Prefetch: prefetch(wish.prefetch, wish.globalPrefetch),
		Window: c.window, NoAck: c.queueNoAck, Automatic: c.noAck && !c.queueNoAck, Exclusive: wish.Exclusive, Priority: wish.priority,
		TimeoutMs: wish.timeoutMs, Tag: c.tag, Arguments: wish.Arguments,
		From: wish.stream.from, Filters: wish.stream.filters, Unfiltered: wish.stream.unfiltered,
	})
}

// prefetch returns a consumer's limit in the queue machine: the lower of its own and its channel's global limit. 0: none.
func prefetch(own, all uint16) uint32 { return uint32(cmp.Or(min(own, all), own, all)) }

func (w *writer) newConsumer(o *writerChannel, q *topology.Queue) *consumer {
	c := &consumer{id: w.number(), onChannel: o, queue: q.ID, queueType: stats.QueueTypeOf(q.Type), name: q.Name, group: q.Group, letters: q.Config.DeadLetter}
	c.keyed = q.Config.Dedup
	c.mayGoAhead = c.queueType != stats.Quorum && q.Lasting() && w.env.appliesEarly()
	w.consumers[c.id] = c
	if w.byType == nil {
		w.byType = &[stats.QueueTypes]stats.Counts{}
	}
	w.pace(c)
	return c
}

func (w *writer) attached(o *writerChannel, c *consumer, wish *consumeRequest, outcome queue.Outcome) {
	if outcome == queue.Done {
		c.attached = true
		w.tellConsumer(c, wish)
		if !wish.NoWait {
			w.replyOn(o, &protocol.BasicConsumeOk{ConsumerTag: c.tag})
			w.holdBack(o, c)
		}
		if c.forbidden && c.reads() {
			w.revoke(c)
		}
		return
	}
	w.dropConsumer(c)
	refusal := w.missing(c.name)
	switch outcome {
	case queue.ExclusiveUse:
		refusal = protocol.AccessRefused("queue '%s' in vhost '%s' in exclusive use", c.name, w.vhost)
	case queue.Unavailable:
		refusal = w.unavailable(c.name)
	}
	if !o.closed {
		w.refuseMethod(o, refusal, protocol.BasicConsumeID)
	}
}

// cancel detaches a consumer. An unknown tag is not an error.
func (w *writer) cancel(ch *channel, tag string, noWait bool) {
	o := w.open(ch)
	if o == nil {
		return
	}
	c := o.consumers[tag]
	answer := func(outcome queue.Outcome) {
		defer w.resume(o.channel)
		switch {
		case outcome == queue.Unavailable:
			w.refuseMethod(o, w.unavailable(c.name), protocol.BasicCancelID)
		case !noWait:
			w.replyOn(o, &protocol.BasicCancelOk{ConsumerTag: tag})
		}
	}
	if c == nil || !w.detach(c, answer) {
		answer(queue.Done)
		return
	}
	delete(o.consumers, tag)
	w.tellConsumerGone(c)
	w.mark(o)
}

// detach removes a consumer from its queue. Unless detach returns false, then is called once the queue has applied that or is found unavailable.
func (w *writer) detach(c *consumer, then func(queue.Outcome)) bool {
	w.closeSettling()
	request := w.request(func(e group.Event) {
		if w.consumers[c.id] == c && e.Outcome != queue.Unavailable { // otherwise it is removed with its channel
			c.gone = true
			w.returnHeld(c)
			w.forget(c)
		}
		then(e.Outcome)
	})
	return w.propose(c.group, &queue.Detach{Consumer: c.id, Request: request})
}

// dismissPause is how long detachWithRetry waits between attempts.
const dismissPause = time.Second

// detachWithRetry is detach for a consumer that the broker cancels. There is no client request to fail, so it retries until the group has a leader.
func (w *writer) detachWithRetry(c *consumer, then func()) {
	if w.torn {
		return
	}
	asked := w.detach(c, func(outcome queue.Outcome) {
		if outcome != queue.Unavailable {
			then()
			return
		}
		time.AfterFunc(dismissPause, func() { w.box.order(func(w *writer) { w.detachWithRetry(c, then) }) })
	})
	if !asked {
		then()
	}
}

// purge drops the ready messages of a queue.
func (w *writer) purge(ch *channel, q *topology.Queue, noWait bool) {
	if o := w.open(ch); o != nil {
		w.empty(o, q, noWait, time.Now())
	}
}

// empty proposes a purge that arrived at since, if the channel is still open.
func (w *writer) empty(o *writerChannel, q *topology.Queue, noWait bool, since time.Time) {
	if o.closed { // closed in the meantime
		w.resume(o.channel)
		return
	}
	request := w.request(func(e group.Event) {
		if w.retryUnknownQueue(o, q.ID, &e, since, func(w *writer) { w.empty(o, q, noWait, since) }) {
			return
		}
		defer w.resume(o.channel)
		switch {
		case e.Outcome == queue.NoQueue:
			w.refuseMethod(o, w.missing(q.Name), protocol.QueuePurgeID)
		case e.Outcome == queue.Unavailable:
			w.refuseMethod(o, w.unavailable(q.Name), protocol.QueuePurgeID)
		default:
			w.audit("queue.purge", q.Name, e.Ready)
			if !noWait {
				w.replyOn(o, &protocol.QueuePurgeOk{MessageCount: uint32(e.Ready)})
			}
		}
	})
	w.propose(q.Group, &queue.Purge{Queue: queue.ID(q.ID), Request: request})
}

// teardown releases everything the session holds in the groups and deletes its exclusive queues. then is called last, before the writer ends.
func (w *writer) teardown(then func()) {
	if again := func() { w.teardown(then) }; w.torn || w.awaitStop(again) || w.awaitCommits(again) {
		return
	}
	w.closeSettling()
	w.hasten()
	w.torn = true
	w.unblock()
	lost := w.env.Registry.isClosed()
	w.returnAllHeld(lost)
	for _, o := range w.channels {
		for _, c := range o.consumers {
			w.tellConsumerGone(c)
		}
	}
	open := 1
	done := func() {
		if open--; open > 0 {
			return
		}
		w.sendClose()
		w.dropExclusive(then)
	}
	for _, id := range w.visited() {
		request := w.request(func(group.Event) { done() })
		if w.proposeDown(id, &queue.Down{Node: w.env.Node, First: w.id, Last: w.id + 1, Lost: lost, Request: request}) {
			open++
		}
	}
	done()
	w.flush()
}

// proposeDown ends the session in a group. If it has nothing to give back there, the answer waits only for the sync of its earlier commands:
// a client that connects for each message would otherwise wait for the disk twice.
func (w *writer) proposeDown(group uint64, down *queue.Down) bool {
	if down.Lost || !w.env.appliesEarly() || w.consumesFrom(group) {
		return w.propose(group, down)
	}
	b := w.backend(group)
	if b != nil {
		b.DoLeniently((*queue.DownEarly)(down), dispatch.Lenience{Early: true})
	}
	return b != nil
}

// consumesFrom reports whether the session has a consumer in a group, or holds one of its messages.
func (w *writer) consumesFrom(group uint64) bool {
	for _, c := range w.consumers {
		if c.group == group {
			return true
		}
	}
	return false
}

// visited returns the groups that may know the session.
func (w *writer) visited() []uint64 {
	list := slices.Concat(w.door.Visited(), w.reader.door.Visited())
	slices.Sort(list)
	return slices.Compact(list)
}

// dropExclusive deletes the connection's exclusive queues.
func (w *writer) dropExclusive(then func()) {
	ids := w.owned()
	finish := func(w *writer) {
		w.env.Registry.leave(w.Session) // first, so that a client limited to one connection can reconnect after close-ok
		if then != nil {
			then()
		}
		w.finish()
		w.over = true
	}
	if len(ids) == 0 {
		finish(w)
		return
	}
	go func() {
		if err := w.env.Editor.DeleteQueues(w.acting(), w.vhost, ids, nil); err != nil {
			w.logger.Error().Err(err).Int("queues", len(ids)).Msg("exclusive queues could not be deleted; that is tried again")
			w.env.Editor.DeleteLater(w.vhost, ids)
		}
		w.box.order(finish)
	}()
}
