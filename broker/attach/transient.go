package attach

import (
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// A transient group has its queues on one node and loses them with that node. The Client then answers the submitted batches itself, as for
// queues that are gone. If the node comes back, the group starts empty, and the sessions' batch numbers restart. If the node was alive all
// along, the group must forget the sessions first.
//
// An owner that has ended this node's sessions while it could not reach them keeps its queues, and may have taken messages whose confirms
// were lost. Those sessions get no refusals: they are forgotten, as by any other group.

// Lives is called with the live nodes and the current life of each.
func (c *Client) Lives(nodes map[uint64]uint64) {
	if c.Owner == 0 || c.Owner == c.Node || nodes == nil {
		return
	}
	life, lives := nodes[c.Owner]
	ended, back := !lives && !c.dead || c.life != 0 && life != c.life, lives && c.dead
	c.life, c.dead = life, !lives
	if ended {
		c.closeBreaker("its node is gone, and they with it")
		for _, s := range c.inOrder() {
			if c.tell(s, s.groupLost(c.Group)); s.ended {
				delete(c.sessions, s.key)
			}
		}
	}
	if ended || back {
		c.restartSearch(0)
	}
}

// Dead reports whether the group has died with its node, which is not back.
func (c *Client) Dead() bool { return c.dead }

// groupLost answers everything that a session has pending with a dead group, and restarts its batch numbers.
func (s *session) groupLost(id uint64) (events []group.Event) {
	add := func(e queue.Effect) {
		e.To = s.key
		events = append(events, group.Event{Effect: e, Group: id})
	}
	for i := range s.pending {
		p := &s.pending[i]
		for _, coming := range p.attaches {
			delete(s.consumers, coming)
		}
		_ = queue.Commands(p.batch.Data, func(command queue.Command) {
			if request := queue.RequestOf(command); request != 0 && slices.Contains(p.requests, request) {
				add(queue.Effect{Kind: queue.Answer, Request: request, Outcome: queue.Without(command)})
			}
		})
		if !p.applied {
			_ = queue.Sequences(p.batch.Data, func(n uint64) { s.unsent = max(s.unsent, n) })
			_ = queue.Publishes(p.batch.Data, func(channel uint16, number uint64, count uint32) {
				add(queue.Effect{Kind: queue.Refuse, Channel: channel, Number: number, Count: count})
			})
		}
	}
	for consumer := range s.consumers {
		add(queue.Effect{Kind: queue.Cancelled, Consumer: consumer})
	}
	for i := range s.pending {
		if p := &s.pending[i]; !p.applied {
			add(queue.Effect{Kind: queue.Applied, Outcome: queue.NoQueue, Number: p.batch.From.Seq + s.base})
		}
	}
	s.drop()
	s.consumers, s.resume, s.unreportedBytes, s.last = nil, nil, 0, 0
	s.base, s.stale, s.toldHeard = s.newest, s.newest > 0, false
	s.lostUnsent = s.unsent
	return events
}

// Renew lets a session that the group has forgotten submit batches again. Their numbers restart, as for a group that has died.
func (c *Client) Renew(key queue.SessionKey) {
	if s := c.sessions[key]; s != nil && s.unknown {
		s.unknown, s.last, s.toldHeard = false, 0, false
		s.base, s.stale = s.newest, true
	}
}

// renumber translates a batch's number to the one that the group knows it under.
func (s *session) renumber(b *oplog.Batch) {
	if b.From.Seq != 0 && s.key.Node != queue.Forwarders {
		s.newest = b.From.Seq
		b.From.Seq -= s.base
	}
}

// tellUnsent keeps a group informed of the producer's missing numbers, once it has forgotten the session. Its queues may live on, and the
// batch may have been built before the session heard of the loss.
func (s *session) tellUnsent(b *oplog.Batch) {
	if s.lostUnsent == 0 {
		return
	}
	if b.From.Seq == 1 {
		b.Data = append(queue.Encode(&queue.Unsent{}), b.Data...)
	}
	b.Data, _ = queue.WidenUnsent(b.Data, s.lostUnsent) // addPending reports a malformed batch
}

// tellAccount names the session's account again when its batch numbers restart.
func (s *session) tellAccount(b *oplog.Batch) {
	if b.From.Seq == 1 && s.identify != nil {
		b.Data = slices.Concat(s.identify, b.Data)
	}
}

// clearStale reports whether the group has forgotten the session's state under its old numbers. If not, it submits a Down.
func (c *Client) clearStale(s *session, last uint64, asked bool) bool {
	if s.stale = s.stale && (last > 0 || !asked); !s.stale {
		return true
	}
	if asked {
		c.handIn(&pending{batch: oplog.Batch{Data: ending(s.key)}})
	}
	return false
}
