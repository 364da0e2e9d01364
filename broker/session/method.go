package session

import (
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// method handles a method on an open channel.
func (r *reader) method(c *channel, id protocol.MethodID, args []byte) {
	switch id {
	case protocol.BasicPublishID:
		r.basicPublish(c, args)
		return
	case protocol.BasicAckID, protocol.BasicNackID, protocol.BasicRejectID:
		if err := r.acknowledge(c, id, args); err != nil {
			r.refuse(asRefusal(err), id)
		}
		return
	}
	m, err := protocol.NewMethod(id)
	if err != nil {
		r.refuse(asRefusal(err), id)
		return
	}
	if err := r.tolerateNotUTF8(m.Decode(args)); err != nil {
		r.refuse(asRefusal(err), 0) // the error names the method itself where RabbitMQ does
		return
	}
	if declares(id) {
		if r.awaitAcks(); c.failed.Load() { // an invalid ack, which only the writer can detect
			return
		}
		if r.env.Abandoned != nil && r.env.Abandoned(r.conn.Conn) { // this could undo what the client has since done on another node
			r.refuse(protocol.Errorf(protocol.CodeConnectionForced, "the client has left while the node was frozen"), id)
			return
		}
	}
	r.coldMethod(c, m)
	if len(r.rates.of[topology.DeclareRate]) > 0 && declares(id) {
		r.take(c, topology.DeclareRate, 1, time.Now())
		r.pay(c)
	}
}

// coldMethod handles the methods that are not on the hot path.
func (r *reader) coldMethod(c *channel, m protocol.Method) {
	switch m := m.(type) {
	case *protocol.ChannelOpen:
		r.refuse(protocol.Errorf(protocol.CodeChannelError, "second 'channel.open' seen"), m.ID())
	case *protocol.ChannelClose:
		r.channelClose(c)
	case *protocol.ChannelFlow:
		r.channelFlow(c, m)
	case *protocol.AccessRequest:
		r.reply(c, &protocol.AccessRequestOk{Ticket: 1})
	case *protocol.ExchangeDeclare:
		r.exchangeDeclare(c, m)
	case *protocol.ExchangeDelete:
		r.exchangeDelete(c, m)
	case *protocol.ExchangeBind:
		r.exchangeBind(c, m)
	case *protocol.ExchangeUnbind:
		r.exchangeUnbind(c, m)
	case *protocol.QueueDeclare:
		r.queueDeclare(c, m)
	case *protocol.QueueDelete:
		r.queueDelete(c, m)
	case *protocol.QueuePurge:
		r.queuePurge(c, m)
	case *protocol.QueueBind:
		r.queueBind(c, m)
	case *protocol.QueueUnbind:
		r.queueUnbind(c, m)
	case *protocol.BasicQos:
		r.basicQos(c, m)
	case *protocol.BasicConsume:
		r.basicConsume(c, m)
	case *protocol.BasicCancel:
		r.basicCancel(c, m)
	case *protocol.BasicCancelOk: // RabbitMQ 4.3 takes it as the client's consent to a cancellation
		r.basicCancel(c, &protocol.BasicCancel{ConsumerTag: m.ConsumerTag, NoWait: true})
	case *protocol.BasicGet:
		r.basicGet(c, m)
	case *protocol.BasicRecover:
		r.basicRecover(c, m.Requeue, m.ID(), true)
	case *protocol.BasicRecoverAsync:
		r.basicRecover(c, m.Requeue, m.ID(), false)
	case *protocol.ConfirmSelect:
		r.confirmSelect(c, m)
	case *protocol.TxSelect:
		r.txSelect(c)
	case *protocol.TxCommit:
		r.txCommit(c)
	case *protocol.TxRollback:
		r.txRollback(c)
	default:
		r.refuse(protocol.Errorf(protocol.CodeCommandInvalid, "unimplemented method"), m.ID())
	}
}

// reply sends a method to the client, after all earlier replies on the channel.
func (r *reader) reply(c *channel, m protocol.Method) {
	r.orderPassable(func(w *writer) { w.reply(c.number, m) })
}

func (r *reader) channelClose(c *channel) {
	c.content = content{}
	r.orderAfterPublishes(func(w *writer) { w.closeChannel(c) })
	r.confineOrder(c)
	r.dropChannel(c)
}

func (r *reader) channelFlow(c *channel, m *protocol.ChannelFlow) {
	if !m.Active {
		r.refuse(protocol.Errorf(protocol.CodeNotImplemented, "active=false"), m.ID())
		return
	}
	r.reply(c, &protocol.ChannelFlowOk{Active: true})
}

func (r *reader) basicQos(c *channel, m *protocol.BasicQos) {
	if m.PrefetchSize != 0 {
		r.refuse(protocol.Errorf(protocol.CodeNotImplemented, "prefetch_size!=0 (%d)", m.PrefetchSize), m.ID())
		return
	}
	limit := m.PrefetchCount
	if m.Global && r.env.GlobalQoS {
		c.globalPrefetch = limit
	} else {
		c.prefetch, c.globalPrefetch, limit = limit, 0, 0
	}
	c.tally.prefetch.Store(uint32(c.prefetch))
	c.tally.global.Store(uint32(c.globalPrefetch))
	r.orderAfterPublishes(func(w *writer) {
		w.limitChannel(c.number, limit)
		w.reply(c.number, &protocol.BasicQosOk{})
	})
	r.orders[len(r.orders)-1].passable = true
}

func (r *reader) confirmSelect(c *channel, m *protocol.ConfirmSelect) {
	if c.tx != nil {
		r.fail(c, protocol.PreconditionFailed("cannot switch from tx to confirm mode"), m.ID())
		return
	}
	c.confirm = true
	c.tally.confirm.Store(true)
	if !m.NoWait {
		r.reply(c, &protocol.ConfirmSelectOk{})
	}
}

// acknowledge queues an ack, nack or reject for the writer.
func (r *reader) acknowledge(c *channel, id protocol.MethodID, args []byte) error {
	a := ack{channel: c.number, method: id}
	switch id {
	case protocol.BasicAckID:
		if err := r.ack.Decode(args); err != nil {
			return err
		}
		a.tag, a.multiple = r.ack.DeliveryTag, r.ack.Multiple
	case protocol.BasicNackID:
		if err := r.nack.Decode(args); err != nil {
			return err
		}
		a.tag, a.multiple, a.requeue = r.nack.DeliveryTag, r.nack.Multiple, r.nack.Requeue
	default:
		if err := r.reject.Decode(args); err != nil {
			return err
		}
		a.tag, a.requeue = r.reject.DeliveryTag, r.reject.Requeue
	}
	if a.requeue && !r.requeued && c.tx == nil {
		r.submitPublishes()
		r.requeued = true
	}
	r.acks = append(r.acks, a)
	return nil
}

// basicRecover requeues all unacknowledged messages of the channel.
func (r *reader) basicRecover(c *channel, requeue bool, id protocol.MethodID, answer bool) {
	if !requeue {
		r.refuse(protocol.Errorf(protocol.CodeNotImplemented, "requeue=false"), id)
		return
	}
	r.orderAfterPublishes(func(w *writer) {
		w.recoverChannel(c.number)
		w.flush() // before the client hears of it
		if answer {
			w.reply(c.number, &protocol.BasicRecoverOk{})
		}
	})
	r.confineOrder(c)
	r.requeued, r.settled = true, false
}
