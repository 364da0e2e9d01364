package group

import (
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// perform carries out effects. Deliveries take their bytes from entries, or from the log.
func (g *Group) perform(effects []queue.Effect, entries []oplog.Entry) {
	for i := range effects {
		e := &effects[i]
		switch e.Kind {
		case queue.DeadLetters:
			g.hooks.DeadLetters(g, e.Queue)
		case queue.Work:
			if g.hooks.Work != nil {
				g.hooks.Work(g, e.Queue)
			}
		case queue.Gone:
			g.ended = append(g.ended, g.gone(e.Queue))
		case queue.Unknown:
			g.unknown(e.Queue)
		case queue.WakeAt:
			g.wakeAt(int64(e.Number))
		case queue.NodeDown:
			if gate := g.inboxes.gate; gate != nil {
				gate.NodeDown(g.ID, e.Number)
			}
		case queue.Answer: // a command's answer follows the deletions that it causes
			g.holdFor(e.To, g.ended...)
			g.ended = nil
			fallthrough
		default:
			g.sendEvent(Event{Effect: *e, Group: g.ID}, entries)
		}
	}
	g.ended = nil
	g.outgo.send(g.inboxes)
}

// recordsInMemory returns the records that an effect refers to, if they are in memory.
func (g *Group) recordsInMemory(e *queue.Effect, entries []oplog.Entry) ([]byte, bool) {
	at := records(e)
	if data, ok := dataOf(entries, e.Index); ok {
		return data[at.Offset : at.Offset+at.Length : at.Offset+at.Length], true
	}
	return g.log.Near(at)
}

// dataOf finds an entry by index. It may be earlier in the slice than its index implies, because membership changes are omitted.
func dataOf(entries []oplog.Entry, index uint64) ([]byte, bool) {
	if len(entries) == 0 || index < entries[0].Index || index > entries[len(entries)-1].Index {
		return nil, false
	}
	at := min(index-entries[0].Index, uint64(len(entries)-1))
	for entries[at].Index > index {
		at--
	}
	return entries[at].Data, entries[at].Index == index
}

// records returns the log range of the records that an effect refers to.
func records(e *queue.Effect) oplog.Span {
	return oplog.Span{Index: e.Index, Offset: e.Offset, Length: e.Stride*e.Count - runs.RecordGap}
}

// cancelled returns the effect that cancels a consumer that is still attached to its queue.
func cancelled(e *queue.Effect) queue.Effect {
	return queue.Effect{Kind: queue.Cancelled, Outcome: queue.Empty, To: e.To, Queue: e.Queue, Consumer: e.Consumer, Channel: e.Channel}
}

// sendEvent sends an event to its session, or queues it after events that it must not overtake: see hold.go and backlog.go.
func (g *Group) sendEvent(e Event, entries []oplog.Entry) {
	if keepsOrder(e.Kind) {
		if h := g.held[e.To]; h != nil && (h.events != nil || e.Kind == queue.Answer) {
			h.events = append(h.events, g.pin(e))
			return
		}
		if l := g.backlog.line(&e); l != nil {
			g.pin(e)
			l.rest.push(&e.Effect)
			return
		}
	}
	if hasPayload(e.Kind) {
		data, near := g.recordsInMemory(&e.Effect, entries)
		if !near || !g.outgo.room(e.To, g) {
			g.wait(g.pin(e))
			return
		}
		e.Data = data
		g.delivered()
	}
	g.outgo.add(e)
}

// delivered records that a delivery is being sent, for Hooks.Delivered.
func (g *Group) delivered() {
	if g.awaitsFirstDelivery {
		g.awaitsFirstDelivery = false
		g.hooks.Delivered()
	}
}

// keepsOrder reports whether an event of that kind must not overtake a held answer. Confirms may, since they are unrelated.
func keepsOrder(kind queue.Kind) bool {
	return kind != queue.Confirm && kind != queue.Refuse && kind != queue.Applied
}

// wakeAt arms the timer for a Tick at a log time.
func (g *Group) wakeAt(at int64) {
	wait := time.Duration(max(at-g.log.Now(), 0)) * time.Millisecond
	g.setTimer(time.AfterFunc(wait, g.Tick))
}

// setTimer stops the timer and replaces it. next may be nil.
func (g *Group) setTimer(next *time.Timer) {
	if last := g.timer.Swap(next); last != nil {
		last.Stop()
	}
}

// Tick lets the machine do what is due by now. While no client can connect, an unused queue gets a new lease instead of expiring.
func (g *Group) Tick() {
	var b queue.Batch
	if g.hooks.Serving != nil && !g.hooks.Serving() && g.hooks.Upgrade.Format() >= format.V3 {
		b.Add(&queue.Began{})
	}
	b.Add(&queue.Tick{})
	if err := g.Propose(oplog.Batch{Data: b.Bytes()}); err != nil {
		g.logger.Debug().Err(err).Msg("no tick")
	}
}
