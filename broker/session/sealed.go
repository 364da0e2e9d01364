package session

import (
	"context"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
)

// In an encrypted vhost messages are sealed where the reader hands them in, and opened where the writer encodes them: nothing in between
// knows what they say.

// openKeys gets the keys of the vhost, if it is encrypted.
func (r *reader) openKeys(vhost string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), r.env.HandshakeTimeout/2)
	defer cancel()
	if r.keys, err = r.env.Keys.VHost(ctx, vhost); err == nil {
		r.sealer = r.keys.Sealer()
	}
	return err
}

// parse reads a record that was in a consumer's queue. Properties and body are borrowed until the next call.
func (w *writer) parse(c *consumer, record []byte, m *message.Message) error {
	if w.keys == nil {
		return message.Parse(record, m)
	}
	if w.opener == nil {
		w.opener = w.keys.Opener()
	}
	return w.opener.Parse(record, c.queue, m)
}

// unreadable ends the delivery of a message that the client cannot be given. One that is damaged is taken out of the consumer's hands, where it would stay for
// ever. If others could read it, or its reader would miss it, the consumer is cancelled, and the queue has it still.
func (w *writer) unreadable(c *consumer, e *group.Event, err error) {
	w.logger.Error().Err(err).Str("vhost", w.vhost).Str("queue", c.name).Uint64("entry", e.Index).Uint32("offset", e.Offset).
		Msg("a message cannot be read, and is not delivered")
	c.seen = e.Number
	damaged := sealing.Damaged(err)
	switch {
	case c.getter && !damaged:
		w.propose(c.group, &queue.Return{Consumer: c.id, From: e.Number, To: e.Number, Cause: queue.CauseUndelivered})
	case !damaged || e.Stream:
		c.seen = e.Number - 1
		w.cancelled(&group.Event{Effect: queue.Effect{Kind: queue.Cancelled, Outcome: queue.Empty, Consumer: c.id}, Group: e.Group})
		w.returnUnseen(c)
	case !e.NoAck:
		w.propose(c.group, &queue.Settle{Consumer: c.id, From: e.Number, To: e.Number})
	}
}
