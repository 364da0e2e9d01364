package group

import (
	"container/heap"
	"errors"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// A delivery that cannot be read is skipped only if no member will ever read it. Otherwise its consumer waits, for a retry or for the next
// leader: a session asks that leader only for what follows its last delivery, so a gap would never be filled.

// rereadTime is the pause before failed reads are tried again.
const rereadTime = 500 * time.Millisecond

// skip gives up a delivery if its bytes are lost, and reports whether it did. A basic.get is answered with Unavailable, and a Count of 1 if
// the message is dropped. A stream reader is cancelled, since it would miss a message. Other consumers continue with the rest.
func (g *Group) skip(e *queue.Effect, err error) bool {
	damaged := errors.Is(err, oplog.ErrDamaged)
	if damaged && !g.drop(e) || !damaged && !errors.Is(err, oplog.ErrGone) {
		return false
	}
	g.logger.Error().Err(err).Uint64("entry", e.Index).Uint64("queue", uint64(e.Queue)).Msg("a message cannot be read")
	if e.Stream {
		g.logger.Warn().Uint64("queue", uint64(e.Queue)).Uint64("offset", e.Ready).
			Msg("a stream consumer is cancelled at an unreadable message: warren ctl browse_queue --offset finds the next readable one")
		g.outgo.add(Event{Effect: cancelled(e), Group: g.ID})
		return true
	}
	answer := queue.Effect{Kind: queue.Answer, Outcome: queue.Unavailable, To: e.To, Request: e.Request}
	if damaged {
		answer.Count = 1
		g.logger.Error().Uint64("queue", uint64(e.Queue)).Uint32("messages", e.Count).Msg("messages that are damaged are dropped")
	}
	if e.Kind == queue.Got {
		g.outgo.add(Event{Effect: answer, Group: g.ID})
	}
	return true
}

// drop settles damaged messages and returns their credit; a stream's are left as they are. The session never receives them, so they would
// otherwise stay unacked and use up the window for ever. It reports whether the log accepts the proposal, which it does not if another
// member may have the messages.
func (g *Group) drop(e *queue.Effect) bool {
	var credit queue.Credit
	if e.Kind == queue.Deliver && !e.Stream {
		credit = queue.Credit{Consumer: e.Consumer, Bytes: e.Count * (e.Stride + queue.DeliveryOverhead)}
	}
	var b queue.Batch
	if b.Add(&credit); !e.NoAck && !e.Stream {
		b.Add(&queue.Settle{Consumer: e.Consumer, From: e.Number, To: e.Number + uint64(e.Count) - 1})
	}
	return g.Propose(oplog.Batch{From: oplog.Origin{Node: e.To.Node, Session: e.To.Session}, Data: b.Bytes()}) == nil
}

// stall takes the line on top of the heap out until the next retry.
func (g *Group) stall(err error) {
	l := heap.Pop(&g.backlog.lines).(*line)
	if e := &l.front; !l.stalled {
		l.stalled = true
		g.logger.Error().Err(err).Uint64("entry", e.Index).Uint64("queue", uint64(e.Queue)).Msg("a message cannot be read now: its consumer waits")
	}
	if !g.backlog.rereading {
		g.backlog.rereading = true
		time.AfterFunc(rereadTime, func() { _ = g.log.Do(g.reread) }) // a closed log has nothing to send
	}
}

// reread retries the stalled lines.
func (g *Group) reread() {
	g.backlog.rereading = false
	for _, s := range g.backlog.sessions {
		if !s.parked {
			g.list(s)
		}
	}
}
