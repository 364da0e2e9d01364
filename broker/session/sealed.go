package session

import (
	"context"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
)

// In an encrypted vhost the reader seals messages as it submits them, and the writer opens them as it encodes them. Nothing in between sees the plaintext.

// openKeys gets the keys of the vhost, if it is encrypted.
func (r *reader) openKeys(vhost string) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), r.env.HandshakeTimeout/2)
	defer cancel()
	if r.keys, err = r.env.Keys.VHost(ctx, vhost); err == nil {
		r.sealer = r.keys.Sealer()
	}
	return err
}

// parse decodes a record from a consumer's queue. Properties and body are borrowed until the next call.
func (w *writer) parse(c *consumer, record []byte, m *message.Message) error {
	if w.keys == nil {
		return message.Parse(record, m)
	}
	if w.opener == nil {
		w.opener = w.keys.Opener()
	}
	return w.opener.Parse(record, c.queue, m)
}

// unreadable handles a message that cannot be decoded for delivery. A damaged one is settled, or it would stay unacknowledged for ever. If
// another consumer might be able to read it, or a stream reader would miss it, the consumer is cancelled and the queue keeps the message.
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
		w.cancelled(&group.Event{Kind: queue.Cancelled, Outcome: queue.Empty, Consumer: c.id, Group: e.Group})
		w.returnUnseen(c)
	case !e.NoAck:
		w.propose(c.group, &queue.Settle{Consumer: c.id, From: e.Number, To: e.Number})
	}
}
