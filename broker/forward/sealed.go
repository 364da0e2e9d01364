package forward

import (
	"slices"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
)

// open parses a letter. In an encrypted vhost it is sealed again on publishing, because its headers change. If the keys are unavailable, it
// waits in its outbox.
func (f *Forwarder) open(from *queue.Origin, l *fetched, m *message.Message) (opened, waits bool) {
	c := f.env.Catalog()
	v := c.VHost(from.VHost)
	if (from.Ended || c.QueueByID(uint64(from.ID)) == nil) && keyIsGone(v, l.data) {
		return false, !from.Ended // only the machine knows that the queue is deleted: the Catalog may be behind
	}
	p, err := f.pairs.Of(v)
	if err != nil { // sealing.Keys.Watch logs it, once for all letters
		return false, true
	}
	if err := p.Parse(l.data, uint64(from.ID), m); err != nil {
		f.env.Logger.Error().Err(err).Str("vhost", from.VHost).Str("queue", from.Name).Uint64("entry", l.Index).Uint32("offset", l.Offset).Msg("a dead letter cannot be read")
		return false, !sealing.Damaged(err)
	}
	m.Sealer = p.Sealer
	return true, false
}

// keyIsGone reports whether a record of a deleted queue was sealed in a vhost that is deleted too. v is the vhost that has that name now, or nil.
func keyIsGone(v *topology.VHost, record []byte) bool {
	var h message.Head
	if message.ParseHead(record, &h) != nil || h.Flags&message.FlagSealed == 0 {
		return false
	}
	return v == nil || !slices.ContainsFunc(v.Keys, func(k topology.VHostKey) bool { return k.Number == sealing.KeyOf(&h) })
}
