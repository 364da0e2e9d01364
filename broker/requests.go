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

// answers returns the handlers for requests from other brokers.
func (b *Broker) answers() map[peers.Kind]peers.Answerer {
	return map[peers.Kind]peers.Answerer{
		peers.Waits:   {Answer: b.answerWaits},
		peers.Relay:   {Answer: b.withTimeout(b.relayed), Slow: true},
		peers.API:     {Answer: b.withTimeout(func(ctx context.Context, asked []byte) ([]byte, bool) { return b.management.Answer(ctx, asked) }), Slow: true},
		peers.Counts:  {Answer: b.leading(b.answerCounts)},
		peers.Release: {Answer: b.leading(b.answerRelease)},
		peers.Outbox:  {Answer: b.leading(answerOutbox)},
		peers.Replay:  {Answer: b.leading(b.answerReplay)},
		peers.Clock:   peers.TellClock(b.config.systemTime),
	}
}

// requestTime is the timeout for handling another node's request.
const requestTime = time.Minute

func (b *Broker) withTimeout(answer func(ctx context.Context, asked []byte) ([]byte, bool)) func(peers.Request, func([]byte, bool)) {
	return func(r peers.Request, done func([]byte, bool)) {
		ctx, cancel := context.WithTimeout(b.running, requestTime)
		defer cancel()
		done(answer(ctx, r.Body))
	}
}

// leading wraps a handler so that it runs only if this node leads the request's group.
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

// waitsTime is how long a node has to answer whether a consumer waits there.
const waitsTime = 3 * time.Second

// waits asks a node whether a consumer there waits for direct replies. On timeout it assumes so, since a surplus reply does no harm. For an
// unreachable node it assumes not, since no reply would arrive.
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

// answerWaits is fast, and is never rejected under load: otherwise an awaited reply would not be sent.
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
		if err != nil || len(said) < 20 { // no leader answered, or there is no such queue
			done(queue.Counts{Absent: err == nil}, err == nil)
			return
		}
		le := binary.LittleEndian
		done(queue.Counts{Ready: le.Uint64(said), Unacked: le.Uint64(said[8:]), Consumers: le.Uint32(said[16:]), Doomed: len(said) > 20, Ended: len(said) > 21}, true)
	})
}

// inTouch reports whether a node is alive and reachable, as far as is known.
func (g *groups) inTouch(node uint64) bool {
	alive := g.alive.Load()
	if alive == nil {
		return true
	}
	_, lives := (*alive)[node]
	return lives && g.cluster.reaches(node)
}

// answerCounts answers askCounts: 8 bytes for ready messages, 8 for unacked, 4 for consumers, or nothing if there is no such queue. An
// extra byte means that the queue is doomed, which the first release reads as no such queue; a second, that it has ended.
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
		if c.Ended {
			said = append(said, 1)
		}
		return said
	})
}

// answerOfQueue answers a request that holds an 8-byte queue id, with the result of say on the group's machine.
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

// releaseRequest asks whether a group no longer needs a member. The body is the member's node (8 bytes), the newest term it knows (8
// bytes), 1 if the member is closed, and its era (8 bytes) unless that is 0. The answer is 1 or 0.
func releaseRequest(id, node, era, term uint64, closed bool) peers.Request {
	le := binary.LittleEndian
	body := append(le.AppendUint64(le.AppendUint64(nil, node), term), yesOrNo(closed)...)
	if era != 0 {
		body = le.AppendUint64(body, era)
	}
	return peers.Request{Kind: peers.Release, Group: id, Body: body}
}

// answerRelease leaves a request from another era to the leader of that era. Before format.V3, requests name none.
func (b *Broker) answerRelease(of *group.Group, asked []byte, done func([]byte, bool)) {
	era, named := uint64(0), !b.config.old()
	if len(asked) == 25 {
		asked, era, named = asked[:17], binary.LittleEndian.Uint64(asked[17:]), true
	}
	if len(asked) != 17 || named && era != b.config.Cluster.member().Era(of.ID) {
		done(nil, false)
		return
	}
	node, term := binary.LittleEndian.Uint64(asked), binary.LittleEndian.Uint64(asked[8:])
	b.config.Cluster.Release(of.ID, node, term, asked[16] == 1, func(free bool) { done(yesOrNo(free), true) })
}
