package broker

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/topology"
)

// An outbox is polled every routedPause. If its oldest message stays for routedPatience, it is waiting for a full queue or a group without
// a leader, and the wait ends: removing that queue's binding must remain possible.
const (
	routedPause    = 5 * time.Millisecond
	routedPatience = 5 * time.Second
)

// awaitRouted is topology.Options.AwaitRouted.
func (b *Broker) awaitRouted(ctx context.Context, memory *topology.Queue) error {
	b.watchOutbox(ctx, memory)
	if b.running.Err() != nil {
		return shutdown()
	}
	return ctx.Err()
}

// watchOutbox returns when an outbox has drained its current messages or makes no progress, or when ctx ends.
func (b *Broker) watchOutbox(ctx context.Context, memory *topology.Queue) {
	if b.config.old() && !b.groups.links.Stays(memory.Group) { // the first release does not know this request
		return
	}
	oldest, end, known := b.askOutbox(ctx, memory)
	since := time.Now()
	for next := time.Tick(routedPause); known && oldest < end && ctx.Err() == nil; {
		if time.Since(since) > routedPatience {
			b.config.Logger.Warn().Str("vhost", memory.VHost).Str("exchange", memory.Name).
				Msg("messages still wait in a deduplicating exchange, and will go by the bindings that are left")
			return
		}
		if !b.await(next) {
			return
		}
		var first, after uint64
		if first, after, known = b.askOutbox(ctx, memory); first == after {
			return
		}
		if first > oldest {
			oldest, since = first, time.Now()
		}
	}
}

// askOutbox returns the leader's queue.Set.OutboxNumbers. known is false if the leader does not answer in time.
func (b *Broker) askOutbox(ctx context.Context, q *topology.Queue) (first, next uint64, known bool) {
	ctx, cancel := context.WithTimeout(ctx, routedPatience)
	defer cancel()
	le := binary.LittleEndian
	asked, answer := le.AppendUint64(nil, q.ID), make(chan []byte, 1)
	if !b.groups.links.Stays(q.Group) {
		b.groups.links.AskLeader(peers.Request{Kind: peers.Outbox, Group: q.Group, Body: asked}, func(said []byte, _ error) { answer <- said })
	} else if g := b.groups.at(q.Group); g != nil {
		answerOutbox(g, asked, func(said []byte, _ bool) { answer <- said })
	} else {
		return 0, 0, false
	}
	select {
	case said := <-answer:
		if len(said) >= 16 {
			return le.Uint64(said), le.Uint64(said[8:]), true
		}
	case <-ctx.Done():
	}
	return 0, 0, false
}

// answerOutbox answers askOutbox: 8 bytes for each number.
func answerOutbox(g *group.Group, asked []byte, done func([]byte, bool)) {
	answerOfQueue(g, asked, done, func(s *queue.Set, id queue.ID) []byte {
		first, next := s.OutboxNumbers(id)
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, first), next)
	})
}
