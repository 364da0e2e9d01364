package session

import (
	"sync"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/topology/check"
	"github.com/warrenmq/warren/protocol"
)

// readable returns the queue that a method names, if the user may read it. It is for methods that streams do not support. On error it fails
// the channel and returns nil.
func (r *reader) readable(c *channel, given string, id protocol.MethodID) *topology.Queue {
	q, refusal := r.mayRead(c, given)
	if refusal == nil && q.Type == "stream" {
		refusal = protocol.Errorf(protocol.CodeNotImplemented, "%s not supported by stream queues queue '%s' in vhost '%s'", id, q.Name, q.VHost)
	}
	if refusal != nil {
		r.fail(c, refusal, id)
		return nil
	}
	return q
}

func (r *reader) mayRead(c *channel, given string) (*topology.Queue, *protocol.Error) {
	name, refusal := c.nameOf(given)
	if refusal == nil {
		refusal = r.principal.Authorize(r.catalogFor(name), r.vhost, topology.Read, "queue", name)
	}
	if refusal != nil {
		return nil, refusal
	}
	return r.find(name)
}

func (r *reader) basicConsume(c *channel, m *protocol.BasicConsume) {
	if m.Queue == topology.DirectReplyTo {
		r.consumeReplies(c, m)
		return
	}
	if r.repliesTo(m.Queue) {
		r.refuseConsumer(c, m, protocol.PreconditionFailed("only creator channel may consume from queue '%s' in vhost '%s'", m.Queue, r.vhost))
		return
	}
	q, refusal := r.mayRead(c, m.Queue)
	if refusal != nil {
		r.refuseConsumer(c, m, refusal)
		return
	}
	wish := consumeRequest{
		BasicConsume: *m, queue: q, prefetch: c.prefetch, globalPrefetch: c.globalPrefetch,
	}
	if q.Type != "classic" && wish.globalPrefetch > 0 { // such queues have no shared limit: it applies per consumer
		wish.prefetch, wish.globalPrefetch = wish.globalPrefetch, 0
	}
	if refusal := wish.check(q); refusal != nil {
		r.refuseConsumer(c, m, refusal)
		return
	}
	wish.Arguments = append(protocol.RawTable(nil), m.Arguments...)
	r.consumed = true
	if !m.NoAck && prefetch(wish.prefetch, wish.globalPrefetch) > 0 {
		c.consumed.add(q.ID)
	}
	r.park(c)
	r.orderAfterPublishes(func(w *writer) { w.consume(c, &wish) })
	r.confineOrder(c)
}

// refuseConsumer rejects a basic.consume. If the tag is in use, that error takes precedence.
func (r *reader) refuseConsumer(c *channel, m *protocol.BasicConsume, refusal *protocol.Error) {
	tag, method := m.ConsumerTag, m.ID()
	r.park(c)
	r.orderAfterPublishes(func(w *writer) {
		o := w.open(c)
		if o == nil {
			return
		}
		if o.consumers[tag] != nil {
			refusal = reusedTag(tag)
		}
		w.refuseMethod(o, refusal, method)
	})
}

func reusedTag(tag string) *protocol.Error {
	return protocol.Errorf(protocol.CodeNotAllowed, "attempt to reuse consumer tag '%s'", tag)
}

// consumeRequest is a basic.consume with its parsed arguments.
type consumeRequest struct {
	protocol.BasicConsume
	queue                    *topology.Queue
	prefetch, globalPrefetch uint16
	priority                 int64
	timeoutMs                int64
	stream                   streamOptions
	outwaits                 bool // a node was unreachable when the request was rejected
}

// check reads the consumer's arguments.
func (w *consumeRequest) check(q *topology.Queue) *protocol.Error {
	where := check.QueueName(q.VHost, q.Name)
	if refusal := check.ConsumerArguments(q.Type, where, w.Arguments); refusal != nil {
		return refusal
	}
	if value, ok := w.Arguments.Lookup("x-priority"); ok {
		n, isInteger := value.Int()
		if !isInteger {
			return protocol.PreconditionFailed(`invalid arg 'x-priority' for %s: "expected integer, got %s"`, where, value.TypeName())
		}
		w.priority = n
	}
	if value, ok := w.Arguments.Lookup("x-consumer-timeout"); ok {
		n, isInteger := value.Int()
		switch {
		case !isInteger:
			return protocol.PreconditionFailed(`invalid arg 'x-consumer-timeout' for %s: "expected integer, got %s"`, where, value.TypeName())
		case n < 0:
			return protocol.PreconditionFailed("invalid arg 'x-consumer-timeout' for %s: {value_negative,%d}", where, n)
		}
		w.timeoutMs = min(n, queue.TTLMax) // before format.V3 the queue does not cap it
	}
	return w.checkStream(q, where)
}

func (r *reader) basicCancel(c *channel, m *protocol.BasicCancel) {
	if r.cancelReplies(c, m) {
		return
	}
	r.park(c)
	c.cancels = c.globalPrefetch == 0 && c.tx == nil // see needsNoOutput
	cancel := sync.OnceFunc(func() { r.writer.cancel(c, m.ConsumerTag, m.NoWait) })
	r.orderAfterPublishes(func(*writer) { cancel() })
	r.orders[len(r.orders)-1].early = func(w *writer) {
		if w.cancelsSilently(c, m.ConsumerTag) {
			cancel()
		}
	}
}

func (r *reader) queuePurge(c *channel, m *protocol.QueuePurge) {
	if r.repliesTo(m.Queue) { // a direct reply-to queue holds no messages
		if !m.NoWait {
			r.reply(c, &protocol.QueuePurgeOk{})
		}
		return
	}
	q := r.readable(c, m.Queue, m.ID())
	if q == nil {
		return
	}
	r.park(c)
	r.orderAfterPublishes(func(w *writer) { w.purge(c, q, m.NoWait) })
}

func (r *reader) queueDelete(c *channel, m *protocol.QueueDelete) {
	name, refusal := c.nameOf(m.Queue)
	name = topology.CleanName(name) // first, so that the permission check uses the deleted queue's name
	if refusal == nil {
		refusal = r.principal.Authorize(r.catalogFor(name), r.vhost, topology.Configure, "queue", name)
	}
	if refusal != nil {
		r.fail(c, refusal, m.ID())
		return
	}
	q, refusal := r.find(name)
	switch {
	case refusal != nil && refusal.Code == protocol.CodeNotFound && !topology.IsTransient(refusal):
		if !m.NoWait {
			r.reply(c, &protocol.QueueDeleteOk{})
		}
		return
	case refusal == nil:
		refusal = q.CheckDelete(m.IfUnused, m.IfEmpty)
	}
	if refusal != nil {
		r.fail(c, refusal, m.ID())
		return
	}
	if conditional(q, m) {
		r.parkUndone(c, len(q.Name))
	} else {
		r.park(c)
	}
	r.orderAfterPublishes(func(w *writer) { w.deleteQueue(c, q, m) })
}
