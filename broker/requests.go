package broker

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
)

// answers says who answers what other brokers ask of this one.
func (b *Broker) answers() map[peers.Kind]peers.Answerer {
	return map[peers.Kind]peers.Answerer{
		peers.Waits:   {Answer: b.answerWaits},
		peers.Relay:   {Answer: b.slowly(b.relayed), Slow: true},
		peers.API:     {Answer: b.slowly(func(ctx context.Context, asked []byte) ([]byte, bool) { return b.management.Answer(ctx, asked) }), Slow: true},
		peers.Counts:  {Answer: b.leading(b.answerCounts)},
		peers.Release: {Answer: b.leading(b.answerRelease)},
		peers.Outbox:  {Answer: b.leading(answerOutbox)},
		peers.Replay:  {Answer: b.leading(b.answerReplay)},
	}
}

// requestTime is how long a request of another node is looked at.
const requestTime = time.Minute

func (b *Broker) slowly(answer func(ctx context.Context, asked []byte) ([]byte, bool)) func(peers.Request, func([]byte, bool)) {
	return func(r peers.Request, done func([]byte, bool)) {
		ctx, cancel := context.WithTimeout(b.running, requestTime)
		defer cancel()
		done(answer(ctx, r.Body))
	}
}

// leading answers for a group if it is led here.
func (b *Broker) leading(answer func(g *group.Group, asked []byte, done func([]byte, bool))) func(peers.Request, func([]byte, bool)) {
	return func(r peers.Request, done func([]byte, bool)) {
		g := b.groups.at(r.Group)
		if g == nil || !b.groups.links.Leading(r.Group) {
			done(nil, false)
			return
		}
		answer(g, r.Body, done)
	}
}

// waitsTime is how long a node has to say whether somebody waits there.
const waitsTime = 3 * time.Second

// waits asks a node whether somebody waits there for direct replies. Of one that is silent for too long it is taken for
// granted: a reply too many does no harm. Of one that cannot be reached it is not: no reply gets there.
func (b *Broker) waits(node uint64, name []byte) bool {
	if !slices.Contains(b.groups.others(), node) {
		return false
	}
	ctx, cancel := context.WithTimeout(b.running, waitsTime)
	defer cancel()
	said, err := b.peers.Ask(ctx, node, peers.Request{Kind: peers.Waits, Body: name})
	if err != nil {
		return ctx.Err() != nil
	}
	return len(said) == 1 && said[0] == 1
}

// answerWaits takes no time, and is never refused because others ask much: a reply that somebody waits for would not be sent.
func (b *Broker) answerWaits(r peers.Request, done func([]byte, bool)) {
	done(yesOrNo(b.env.Load().Replies.Waits(r.Body)), true)
}

func yesOrNo(is bool) []byte {
	if is {
		return []byte{1}
	}
	return []byte{0}
}

// askCounts asks the leader of a group for the counts of a queue.
func (g *groups) askCounts(id uint64, q queue.ID, done func(queue.Counts, bool)) {
	asked := peers.Request{Kind: peers.Counts, Group: id, Body: binary.LittleEndian.AppendUint64(nil, uint64(q))}
	g.links.AskLeader(asked, func(said []byte, err error) {
		if err != nil || len(said) < 20 { // nobody could be asked, or there is no such queue
			done(queue.Counts{Absent: err == nil}, err == nil)
			return
		}
		le := binary.LittleEndian
		done(queue.Counts{Ready: le.Uint64(said), Unacked: le.Uint64(said[8:]), Consumers: le.Uint32(said[16:]), Doomed: len(said) > 20}, true)
	})
}

// inTouch reports whether a node lives and can be reached, as far as is known.
func (g *groups) inTouch(node uint64) bool {
	alive := g.alive.Load()
	if alive == nil {
		return true
	}
	_, lives := (*alive)[node]
	return lives && g.cluster.reaches(node)
}

// answerCounts answers askCounts: 8 bytes ready messages, 8 unacked, 4 consumers; nothing if there is no such queue. A byte more says that
// it is doomed, which the first release takes for no such queue.
func (b *Broker) answerCounts(g *group.Group, asked []byte, done func([]byte, bool)) {
	answerOfQueue(g, asked, done, func(s *queue.Set, id queue.ID) []byte {
		c := b.groups.counts(g, s, id)
		if c.Absent {
			return nil
		}
		le := binary.LittleEndian
		said := le.AppendUint32(le.AppendUint64(le.AppendUint64(nil, c.Ready), c.Unacked), c.Consumers)
		if c.Doomed {
			said = append(said, 1)
		}
		return said
	})
}

// answerOfQueue answers a request that names a queue in 8 bytes with what the group's machine says of it.
func answerOfQueue(g *group.Group, asked []byte, done func([]byte, bool), say func(*queue.Set, queue.ID) []byte) {
	if len(asked) != 8 {
		done(nil, true)
		return
	}
	id := queue.ID(binary.LittleEndian.Uint64(asked))
	if g.Ask(func(s *queue.Set) { done(say(s, id), true) }) != nil {
		done(nil, false)
	}
}

// releaseRequest asks whether a group does without a member: its node, 8 bytes, the newest term it knows of, 8 bytes, and 1 if it is
// closed there. The answer is 1 or 0.
func releaseRequest(id, node, term uint64, closed bool) peers.Request {
	le := binary.LittleEndian
	return peers.Request{Kind: peers.Release, Group: id, Body: append(le.AppendUint64(le.AppendUint64(nil, node), term), yesOrNo(closed)...)}
}

func (b *Broker) answerRelease(of *group.Group, asked []byte, done func([]byte, bool)) {
	if len(asked) != 17 {
		done(nil, false)
		return
	}
	node, term := binary.LittleEndian.Uint64(asked), binary.LittleEndian.Uint64(asked[8:])
	b.config.Cluster.Release(of.ID, node, term, asked[16] == 1, func(free bool) { done(yesOrNo(free), true) })
}
