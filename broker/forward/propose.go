package forward

import (
	"bytes"
	"errors"
	"slices"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/routing"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
	"github.com/warrenmq/warren/store/scratch"
)

// proposalMax is the size at which a proposal is submitted without waiting for more letters.
const proposalMax = 64 << 10

// proposal is letters of one outbox that go to a group as one batch. They count as in flight.
type proposal struct {
	group uint64
	to    dispatch.Handle
	batch queue.Batch
}

// gather adds a letter to the proposals for the groups on its route.
func (f *Forwarder) gather(route *routing.Route, m *message.Message, from *queue.Origin, number uint64, sent letter) letter {
	route.Hold(m, from.Format < format.V3)
	m.Flags |= message.FlagLetter
	m.Letter = message.Letter{Source: from.Source, Number: number, Floor: from.Floor}
	parts := f.partsOf(route, f.queues[from.ID], number)
	sent.parts = parts[:0]
	for _, p := range parts {
		open, err := f.proposalFor(p.group)
		if err != nil { // temporary: the letter stays in the outbox until then
			f.notTaken(err, p.group)
			sent.refused, sent.keep = true, true
			continue
		}
		spread := open.batch.Spread()
		open.batch.Share(from.Format >= format.V3)
		open.batch.Publish(p.channel, number, p.queues, m)
		if share := min(open.to.Share(), dispatch.Window); len(sent.parts) == 0 || share < sent.share {
			sent.share = share
		}
		sent.parts, sent.bytes = append(sent.parts, p), sent.bytes+open.batch.Spread()-spread
	}
	return sent
}

// proposalFor returns the open proposal for a group, or begins one.
func (f *Forwarder) proposalFor(id uint64) (*proposal, error) {
	if at := slices.IndexFunc(f.proposals, func(p *proposal) bool { return p.group == id }); at >= 0 {
		return f.proposals[at], nil
	}
	to, err := f.env.Groups.Handle(id)
	if err != nil {
		return nil, err
	}
	p := &proposal{group: id, to: to}
	p.batch.Lend(scratch.Get(proposalMax))
	f.proposals = append(f.proposals, p)
	return p, nil
}

func (p *proposal) full() bool { return p.batch.Len()+p.batch.Spread() >= proposalMax }

// take returns the batch in memory that a log may keep.
func (p *proposal) take() []byte {
	data := p.batch.Bytes()
	if len(data) > 4*proposalMax { // a large letter has got memory of its size
		return data
	}
	defer scratch.Put(data)
	return bytes.Clone(data)
}

// propose submits what was gathered from an outbox.
func (f *Forwarder) propose(o *outbox) {
	for _, p := range f.proposals {
		data := p.take()
		f.number++
		from := oplog.Origin{Node: o.key.Node, Session: o.key.Session, Seq: f.number}
		if err := p.to.Propose(oplog.Batch{From: from, Data: data}); err != nil {
			f.notTaken(err, p.group)
			f.keepAll(o, p.group, data)
		}
	}
	f.proposals = nil
}

// keepAll has the letters of a batch retried that has not reached its group, also those that a queue's refusal would end.
func (f *Forwarder) keepAll(o *outbox, id uint64, data []byte) {
	_ = queue.Publishes(data, func(channel uint16, first uint64, count uint32) { // the batch is well-formed
		f.count(o, &group.Event{Group: id, Kind: queue.Refuse, Channel: channel, Number: first, Count: count}, true)
	})
}

// notTaken logs why a group accepts nothing, once until a different group fails.
func (f *Forwarder) notTaken(err error, id uint64) {
	if errors.Is(err, dispatch.ErrRefused) || f.failing == id {
		return
	}
	f.failing = id
	f.env.Logger.Warn().Err(err).Uint64("group", id).Msg("dead letters are not taken, and wait in their outbox")
}
