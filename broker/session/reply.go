package session

import (
	"bytes"
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/protocol"
)

// A direct reply passes no queue. It goes to each channel that one of its routing keys names: its own, or one from CC or BCC. However many
// these are, they share one copy, and other nodes get one message each.

// directReply passes a message straight to the channels that wait for it, or at commit in a transaction. more are its additional routing
// keys. It returns false if there is no such channel.
func (r *reader) directReply(c *channel, m *message.Message, more []string) bool {
	switch {
	case len(m.Exchange) > 0 || len(more) == 0 && !bytes.HasPrefix(m.RoutingKey, []byte(replyPrefix)):
		return false
	case c.tx == nil:
		return r.env.Replies.Reply(r.vhost, m, more)
	}
	live := r.env.Replies.addressees(r.vhost, m.RoutingKey, more).any()
	if live {
		c.tx.reply(m, more)
	}
	return live
}

// addressees are the channels that a reply goes to, each once.
type addressees struct {
	here  []replyChannel
	names []string // that may belong to channels of other nodes
	nodes []uint64 // of these names
}

func (a addressees) any() bool { return len(a.here)+len(a.names) > 0 }

// addressees finds the channels of a vhost that routing keys name.
func (p *Replies) addressees(vhost string, key []byte, more []string) (a addressees) {
	keys := []string{string(key)}
	if len(more) > 0 && !p.old() {
		keys = append(keys, more...)
		slices.Sort(keys)
	}
	for _, name := range slices.Compact(keys) {
		switch node, ok := replyNode(vhost, []byte(name)); {
		case !ok:
		case node == p.node:
			if to, ok := p.findIn(vhost, []byte(name)); ok {
				a.here = append(a.here, to)
			}
		case p.Send != nil:
			a.names, a.nodes = append(a.names, name), append(a.nodes, node)
		}
	}
	slices.Sort(a.nodes)
	a.nodes = slices.Compact(a.nodes)
	return a
}

// Reply delivers a message, which it borrows, to the channels that its routing key and the additional ones name. It returns false if the
// vhost has no such channel, or too many replies wait for each.
func (p *Replies) Reply(vhost string, m *message.Message, more []string) bool {
	a := p.addressees(vhost, m.RoutingKey, more)
	sent := len(a.names) > 0 && p.send(a, m)
	if len(a.here) == 0 {
		return sent
	}
	copied := protocol.Delivery{RoutingKey: bytes.Clone(m.RoutingKey), Properties: bytes.Clone(m.Props), Body: bytes.Clone(m.Body)}
	for _, to := range a.here {
		sent = to.deliver(copied) || sent
	}
	return sent
}

// send sends a reply to other nodes, as a sealed record if the vhost is encrypted.
func (p *Replies) send(a addressees, m *message.Message) bool {
	if m.Sealer == nil {
		return p.Send(a.nodes, a.names, m.RoutingKey, m.Props, m.Body)
	}
	message.Bind(m, []uint64{})
	return p.Send(a.nodes, a.names, m.RoutingKey, nil, message.AppendRecord(nil, m))
}

// Take delivers a reply from another node to those of its names that a channel waits on.
func (p *Replies) Take(names []string, key, props, body []byte) {
	var opened *protocol.Delivery
	for _, name := range names {
		to, ok := p.find([]byte(name))
		if !ok {
			continue
		}
		if opened == nil {
			if opened = to.session.openReply(key, props, body); opened == nil {
				return
			}
		}
		to.deliver(*opened)
	}
}

// openReply returns a reply from another node in the clear, or nil if it cannot be read.
func (s *Session) openReply(key, props, body []byte) *protocol.Delivery {
	m := message.Message{Props: props, Body: body}
	if s.keys != nil {
		if err := s.keys.Opener().Parse(body, 0, &m); err != nil {
			s.logger.Error().Err(err).Msg("a direct reply cannot be read")
			return nil
		}
	}
	return &protocol.Delivery{RoutingKey: key, Properties: m.Props, Body: m.Body}
}

// deliver posts a reply to the channel's writer, unless too many are pending.
func (to replyChannel) deliver(d protocol.Delivery) bool {
	s := to.session
	posted := s.writer.box.orderReply(func(w *writer) { w.deliverReply(to.channel, &d) }, len(d.Properties)+len(d.Body))
	if !posted && !s.droppedReplies.Swap(true) {
		s.logger.Warn().Msg("direct replies are dropped: the client does not read them")
	}
	return posted
}

// deliverReply sends a direct reply if its consumer still exists.
func (w *writer) deliverReply(ch *channel, d *protocol.Delivery) {
	o := w.channels[ch.number]
	if o == nil || o.channel != ch || o.closed || o.reply == "" {
		return
	}
	d.Tag = o.next
	o.next++
	w.encodeDelivery(o.number, protocol.NewDeliverPrefix(o.number, o.reply), d)
}
