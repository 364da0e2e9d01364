package session

import (
	"cmp"
	"context"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// change runs a metadata change for a channel. edit receives a callback for when the change is durable. The reply is sent then, in order
// with the channel's other replies, while the channel itself continues immediately.
func (r *reader) change(c *channel, id protocol.MethodID, answer protocol.Method, edit func(durable func(error)) error) {
	var slot *slot
	if answer != nil {
		slot = newSlot(c.number)
		r.orderPassable(func(w *writer) { w.promise(slot) })
		r.postOrders() // the slot must exist before it can be fulfilled
	}
	err := edit(func(err error) {
		if slot == nil {
			return
		}
		if err != nil {
			answer = nil // the process is about to exit: a change that is not durable gets no reply
		}
		r.writer.box.order(func(w *writer) { w.fulfil(slot, answer) })
	})
	if err == nil {
		return
	}
	if slot != nil {
		r.order(func(w *writer) { w.fulfil(slot, nil) })
	}
	r.fail(c, asRefusal(err), id)
}

// unless returns m, or nil if no-wait is set.
func unless(noWait bool, m protocol.Method) protocol.Method {
	if noWait {
		return nil
	}
	return m
}

func (r *reader) catalog() *topology.Catalog { return r.env.Editor.Catalog() }

func (r *reader) exchangeDeclare(c *channel, m *protocol.ExchangeDeclare) {
	if m.Passive {
		r.exchangePassive(c, m)
		return
	}
	if m.AutoDelete && !r.mayChange(c, m.ID()) {
		return
	}
	d := topology.ExchangeDeclaration{
		VHost: r.vhost, Name: m.Exchange, Type: m.Type, Durable: m.Durable, AutoDelete: m.AutoDelete, Internal: m.Internal,
		Arguments: m.Arguments,
	}
	r.change(c, m.ID(), unless(m.NoWait, &protocol.ExchangeDeclareOk{}), func(durable func(error)) error {
		r.awaitExchangeOwners(d.Name)
		return r.principal.Act(func(by topology.Actor) error { return r.env.Editor.DeclareExchange(r.acting(), d, by, durable) })
	})
}

func (r *reader) exchangePassive(c *channel, m *protocol.ExchangeDeclare) {
	current := r.catchUp()
	name := topology.CleanName(m.Exchange)
	refusal := topology.DefaultExchange(name)
	if refusal == nil {
		refusal = r.principal.AuthorizeAny(r.catalog(), r.vhost, "exchange", name)
	}
	if refusal == nil && r.catalog().VHost(r.vhost).Exchange(name) == nil {
		refusal = protocol.NotFound("no exchange '%s' in vhost '%s'", name, r.vhost)
		if !current { // it may exist
			refusal = topology.ExchangeUnanswered(r.vhost, name)
		}
	}
	if refusal != nil {
		r.fail(c, refusal, m.ID())
		return
	}
	if !m.NoWait {
		r.reply(c, &protocol.ExchangeDeclareOk{})
	}
}

func (r *reader) exchangeDelete(c *channel, m *protocol.ExchangeDelete) {
	if !r.mayChange(c, m.ID()) {
		return
	}
	r.afterDedupDrained(c, m.ID(), r.catalog().PassingExchange(r.vhost, m.Exchange, m.IfUnused), func() {
		r.change(c, m.ID(), unless(m.NoWait, &protocol.ExchangeDeleteOk{}), func(durable func(error)) error {
			err := r.principal.Act(func(by topology.Actor) error {
				return r.env.Editor.DeleteExchange(r.acting(), r.vhost, m.Exchange, m.IfUnused, by, durable)
			})
			if err == nil {
				r.audit("exchange.delete", m.Exchange, 0)
			}
			return err
		})
	})
}

func (r *reader) exchangeBind(c *channel, m *protocol.ExchangeBind) {
	w := r.bindingRequest(m.Source, m.Destination, m.RoutingKey, m.Arguments)
	w.ToExchange = true
	r.bind(c, m.ID(), unless(m.NoWait, &protocol.ExchangeBindOk{}), w)
}

func (r *reader) exchangeUnbind(c *channel, m *protocol.ExchangeUnbind) {
	w := r.bindingRequest(m.Source, m.Destination, m.RoutingKey, m.Arguments)
	w.ToExchange = true
	r.unbind(c, m.ID(), unless(m.NoWait, &protocol.ExchangeUnbindOk{}), w)
}

func (r *reader) bind(c *channel, id protocol.MethodID, answer protocol.Method, w topology.BindingRequest) {
	w.Arguments = slices.Clone(w.Arguments)
	r.afterRemembered(c, id, w.Source, func() { r.rebind(c, id, answer, r.env.Editor.Bind, w) })
}

func (r *reader) unbind(c *channel, id protocol.MethodID, answer protocol.Method, w topology.BindingRequest) {
	if !r.mayChange(c, id) {
		return
	}
	w.Arguments = slices.Clone(w.Arguments)
	r.afterDedupDrained(c, id, r.catalog().Passing(w), func() { r.rebind(c, id, answer, r.env.Editor.Unbind, w) })
}

func (r *reader) bindingRequest(source, destination, key string, arguments protocol.RawTable) topology.BindingRequest {
	return topology.BindingRequest{
		VHost: r.vhost, Source: source, Destination: destination, Key: key, Arguments: arguments, Owner: r.owner(),
	}
}

// bindingEdit is the Editor's Bind or Unbind.
type bindingEdit func(context.Context, topology.BindingRequest, topology.Actor, func(error)) error

func (r *reader) rebind(c *channel, id protocol.MethodID, answer protocol.Method, edit bindingEdit, w topology.BindingRequest) {
	r.change(c, id, answer, func(durable func(error)) error {
		return r.principal.Act(func(by topology.Actor) error { return edit(r.acting(), w, by, durable) })
	})
}

// nameOf resolves a method's queue name: "" is the last queue declared on the channel.
func (c *channel) nameOf(given string) (string, *protocol.Error) {
	switch {
	case given != "":
		return given, nil
	case !c.named:
		return "", protocol.NotFound("no previously declared queue")
	}
	return c.queue, nil
}

func (r *reader) queueBind(c *channel, m *protocol.QueueBind) {
	if w, ok := r.toQueue(c, m.ID(), r.bindingRequest(m.Exchange, m.Queue, m.RoutingKey, m.Arguments)); ok {
		r.bind(c, m.ID(), unless(m.NoWait, &protocol.QueueBindOk{}), w)
	}
}

func (r *reader) queueUnbind(c *channel, m *protocol.QueueUnbind) {
	if w, ok := r.toQueue(c, m.ID(), r.bindingRequest(m.Exchange, m.Queue, m.RoutingKey, m.Arguments)); ok {
		r.unbind(c, m.ID(), &protocol.QueueUnbindOk{}, w)
	}
}

// toQueue fills in an empty queue name in a binding, or fails the channel. If the routing key is empty too, it becomes the queue's name.
func (r *reader) toQueue(c *channel, id protocol.MethodID, w topology.BindingRequest) (topology.BindingRequest, bool) {
	name, refusal := c.nameOf(w.Destination)
	if refusal != nil {
		r.fail(c, refusal, id)
		return w, false
	}
	if w.Destination == "" {
		w.Destination, w.Key = name, cmp.Or(w.Key, name)
	}
	return w, true
}

func (r *reader) queueDeclare(c *channel, m *protocol.QueueDeclare) {
	if isReplyName(m.Queue) {
		r.declareReplies(c, m)
		return
	}
	if m.Passive {
		r.queuePassive(c, m)
		return
	}
	if !r.mayChange(c, m.ID()) {
		return
	}
	d := topology.QueueDeclaration{
		VHost: r.vhost, Name: m.Queue, Durable: m.Durable, Exclusive: m.Exclusive, AutoDelete: m.AutoDelete,
		Arguments: m.Arguments, Owner: r.owner(),
	}
	if refusal := d.GenerateName(); refusal != nil {
		r.fail(c, refusal, m.ID())
		return
	}
	answer := &protocol.QueueDeclareOk{}
	slot := newSlot(c.number)
	if !m.NoWait {
		r.orderPassable(func(w *writer) { w.promise(slot) })
	}
	r.postOrders()
	r.awaitQueueOwner(d.Name)
	before := r.catalog().Revision
	var counted latch
	q, lasting, err := r.declare(d)
	if err == nil && r.env.Replicated && q.MayEnd(true) && r.catalog().QueueByID(q.ID) == nil {
		q, lasting, err = r.declare(d) // the queue ended while the declaration waited for other nodes
	}
	if err != nil {
		r.noteUncertainExclusive(&d)
		if !m.NoWait {
			r.order(func(w *writer) { w.fulfil(slot, nil) })
		}
		r.fail(c, asRefusal(err), m.ID())
		return
	}
	r.env.Registry.Board.Churn.QueuesDeclared.Add(1)
	c.queue, c.named = q.Name, true
	answer.Queue = q.Name
	r.own(q)
	known := q.Revision <= before
	if m.NoWait {
		if known && q.MayEnd(r.env.Replicated) {
			r.redeclare(c, q, m, nil, func(queue.Counts, bool) {})
		}
		return
	}
	lasting.then(func() { counted.then(func() { r.writer.box.order(func(w *writer) { w.fulfil(slot, answer) }) }) })
	if !known {
		counted.done(nil) // a new queue is empty
		return
	}
	r.redeclare(c, q, m, slot, func(n queue.Counts, ok bool) {
		if !ok && (!q.Lasting() || r.env.Replicated && q.EndsByItself()) { // it may have ended; any other is declared even if unreachable
			r.writer.box.order(func(w *writer) { w.refuseDeclare(c, slot, q.Name) })
			return
		}
		answer.MessageCount, answer.ConsumerCount = uint32(n.Ready), n.Consumers
		counted.done(nil)
	})
}

// declare creates a queue in the metadata, or finds the existing one. lasting fires once that is durable.
func (r *reader) declare(d topology.QueueDeclaration) (q *topology.Queue, lasting *latch, err error) {
	lasting = &latch{}
	err = r.principal.Act(func(by topology.Actor) (err error) {
		q, err = r.env.Editor.DeclareQueue(r.acting(), d, by, lasting.done)
		return err
	})
	return q, lasting, err
}

// counts fetches a queue's counts after the connection's earlier commands are applied. If they are not applied, ok is false. The request
// counts as a use of the queue.
func (r *reader) counts(q *topology.Queue, done func(n queue.Counts, ok bool)) {
	ask := func(applied bool) {
		if !applied {
			done(queue.Counts{}, false)
			return
		}
		r.env.Groups.Counts(q.Group, queue.ID(q.ID), done)
	}
	r.orderAfterPublishes(func(w *writer) {
		w.renewLease(q)
		w.flush()
		w.door.Await(q.Group, func(settled bool) { r.door.Await(q.Group, func(published bool) { ask(settled && published) }) })
	})
}

// renewLease marks a queue that expires when unused as used.
func (w *writer) renewLease(q *topology.Queue) {
	if c := group.Lease(q, w.env.old()); c != nil {
		w.propose(q.Group, c)
	}
}

// own registers an exclusive queue with the writer, which deletes it when the connection ends.
func (r *reader) own(q *topology.Queue) {
	if q.Exclusive && q.Owner == r.owner() {
		r.orderPassable(func(w *writer) { w.own(q.ID) })
	}
}

// find returns a queue that the connection may use, or an error if it does not exist or is exclusive to another connection.
func (r *reader) find(name string) (*topology.Queue, *protocol.Error) {
	v := r.catalogFor(name).VHost(r.vhost)
	switch q := v.Queue(name); {
	case q != nil && r.keys.Fits(v):
		return q, q.Locked(r.owner())
	case r.catchUp():
		return nil, r.missing(name)
	default: // it may exist
		return nil, r.unavailable(name)
	}
}

// catalogFor returns the Catalog by which a request for a queue is checked, after an attempt to catch up.
func (r *reader) catalogFor(name string) *topology.Catalog {
	if q := r.queue(name); q == nil || !q.Exclusive || q.Owner != r.owner() { // otherwise no other node can have deleted or declared it
		r.catchUp()
	}
	return r.catalog()
}

// queue looks a queue up in the Catalog. It returns nil if there is none.
func (r *reader) queue(name string) *topology.Queue { return r.catalog().VHost(r.vhost).Queue(name) }

func (r *reader) queuePassive(c *channel, m *protocol.QueueDeclare) {
	name := topology.CleanName(m.Queue)
	refusal := r.principal.AuthorizeAny(r.catalogFor(name), r.vhost, "queue", name)
	var q *topology.Queue
	if refusal == nil {
		q, refusal = r.find(name)
	}
	if refusal != nil {
		r.fail(c, refusal, m.ID())
		return
	}
	c.queue, c.named = name, true
	if m.NoWait {
		return
	}
	r.postOrders()
	if err := r.env.Editor.AwaitSpread(r.acting(), q); err != nil {
		r.fail(c, asRefusal(err), m.ID())
		return
	}
	slot := newSlot(c.number)
	r.orderPassable(func(w *writer) { w.promise(slot) })
	r.door.Hasten() // clients without confirms check this way that their messages have arrived
	r.redeclare(c, q, m, slot, func(n queue.Counts, ok bool) {
		r.writer.box.order(func(w *writer) {
			if ok {
				w.fulfil(slot, &protocol.QueueDeclareOk{Queue: name, MessageCount: uint32(n.Ready), ConsumerCount: n.Consumers})
				return
			}
			w.refuseDeclare(c, slot, name)
		})
	})
}

// refuseDeclare cancels the declare-ok slot, if any, and closes the channel because the queue is unavailable.
func (w *writer) refuseDeclare(c *channel, promised *slot, name string) {
	if promised != nil {
		w.fulfil(promised, nil)
	}
	if o := w.channels[c.number]; o != nil && o.channel == c {
		w.refuseMethod(o, w.unavailable(name), protocol.QueueDeclareID)
	}
}
