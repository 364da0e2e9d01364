package forward

import (
	"errors"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// Marks are what a replay adds to its messages.
type Marks struct {
	Flags uint16
	// Producer numbers the messages by their places in the log, so that queues drop those that another leader has replayed. 0: it does not.
	Producer uint64

	last uint64 // the number of the previous message
}

// apply marks the message that lies at span. Numbers must rise, so none follows one that wraps around.
func (k *Marks) apply(m *message.Message, span oplog.Span) {
	number := span.Index<<32 | uint64(span.Offset)
	if number <= k.last {
		k.Producer = 0
	}
	k.last = number
	m.Flags = m.Flags&^(message.FlagProducer|message.FlagLetter) | k.Flags
	m.Producer, m.Sequence = 0, 0
	if k.Producer != 0 {
		m.Flags |= message.FlagProducer
		m.Producer, m.Sequence = k.Producer, number
	}
}

// Replay sends the messages in an exchange's recent history to the destination of a new binding. It runs on the
// goroutine of g, which holds them in s. They go through a door, so that they survive a leader change of the target queues.
func Replay(env *Env, g *group.Group, s *queue.Set, x *topology.Exchange, e *topology.Edge, marks Marks, door *dispatch.Door) {
	c := env.Catalog()
	v := c.VHost(x.VHost)
	if v == nil || replaced(c, x.VHost, queue.ID(x.Memory.ID), e.Revision) {
		return
	}
	p, err := env.Keys.Pairs().Of(v)
	if err != nil {
		env.Logger.Error().Err(err).Str("exchange", x.Name).Msg("nothing is replayed")
		return
	}
	s.Ready(queue.ID(x.Memory.ID), func(span oplog.Span) bool {
		data, err := g.Read(span)
		var m message.Message
		if err == nil {
			err = p.Parse(data, x.Memory.ID, &m)
			m.Sealer = p.Sealer
		}
		if err != nil {
			env.Logger.Error().Err(err).Str("exchange", x.Name).Msg("a remembered message cannot be read")
			marks.Producer = 0 // queues would take it for a repeat when the next leader replays it
			return true
		}
		marks.apply(&m, span)
		env.deliver(v, e, &m, s.Format() < format.V3, door)
		return true
	})
}

// deliver sends one message to the destination of a binding.
func (env *Env) deliver(v *topology.VHost, e *topology.Edge, m *message.Message, old bool, door *dispatch.Door) {
	route := &routing.Route{}
	if e.ToExchange {
		if x := v.Exchange(e.Destination); x != nil {
			route = find(v, x, m, "", m.Producer+m.Sequence) // random exchanges choose the same queue for a repeat
		}
	} else if q := v.Queue(e.Destination); q != nil {
		route.Groups = []routing.GroupQueues{{Group: q.Group, Queues: []queue.ID{queue.ID(q.ID)}}}
	}
	route.Hold(m, old)
	for _, to := range route.Groups {
		backend, err := door.Backend(to.Group)
		if err == nil {
			backend.SendMessage(1, 0, to.Queues, m)
			err = door.Flush()
		}
		if err != nil && !errors.Is(err, dispatch.ErrRefused) { // refusals are counted elsewhere
			env.Logger.Warn().Err(err).Str("destination", e.Destination).Msg("a remembered message was not taken")
		}
	}
}
