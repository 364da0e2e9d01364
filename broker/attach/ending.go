package attach

import (
	"iter"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// The command that ends a session (queue.Down) is submitted after all the session's other batches, and only once those are known to be
// applied. After forgetting the session, the group would mistake a resubmitted batch for a new one.
//
// An ending session does not wait for a group that has been leaderless for too long: its end is answered immediately, and the Client
// carries on without it.

// ends returns the sessions that d ends.
func (c *Client) ends(d *queue.Down) iter.Seq[*session] {
	return func(yield func(*session) bool) {
		if d.Last-d.First < 8 {
			for number := d.First; number <= d.Last; number++ {
				if s := c.sessions[queue.SessionKey{Node: d.Node, Session: number}]; s != nil && !yield(s) {
					return
				}
			}
			return
		}
		for _, s := range c.inOrder() {
			if s.key.Node == d.Node && s.key.Session >= d.First && s.key.Session <= d.Last && !yield(s) {
				return
			}
		}
	}
}

// completePending is called when the group has applied a Down. It marks the batches that those sessions have submitted since, such as
// credit, as applied, because the group will not answer them.
func (c *Client) completePending(d *queue.Down) {
	for s := range c.ends(d) {
		for i := range s.pending {
			if p := &s.pending[i]; !p.applied {
				p.applied, p.requests = true, nil
			}
		}
		s.over = true
		if s.trim(); s.pending == nil && s.ended {
			c.drop(s)
		}
	}
}

// mustWait reports whether a batch must wait because it ends sessions that have earlier unapplied batches.
func (c *Client) mustWait(of *session, p *pending) bool {
	if p.down == nil {
		return false
	}
	for s := range c.ends(p.down) {
		if slices.ContainsFunc(s.pending, func(other pending) bool {
			return !other.applied && (s != of || other.batch.From.Seq < p.batch.From.Seq)
		}) {
			return true
		}
	}
	return false
}

// forgotten returns the events for a session that the group has forgotten. Other sessions that it was about to end, and that the group
// still knows, each get a Down of their own. That Down survives leader changes and follows all of its session's batches.
func (c *Client) forgotten(s *session) []group.Event {
	for i := range s.pending {
		if s.pending[i].down == nil {
			continue
		}
		for other := range c.ends(s.pending[i].down) {
			if other != s && !other.unknown {
				c.end(other)
			}
		}
	}
	return s.forgotten(c.Group)
}

func (c *Client) end(s *session) {
	s.newest++
	from := oplog.Origin{Node: s.key.Node, Session: s.key.Session, Seq: s.newest - s.base}
	c.proposed++
	_ = s.addPending(oplog.Batch{From: from, Data: ending(s.key)}, c.proposed) // it always parses
	c.tell(s, c.submitNewest(s))
}

// ending returns a batch that ends one session.
func ending(key queue.SessionKey) []byte {
	return queue.Encode(&queue.Down{Node: key.Node, First: key.Session, Last: key.Session})
}

// handInFrom submits a session's batches starting at from, up to the first that must wait.
func (c *Client) handInFrom(s *session, from int) {
	s.held = 0
	for i := from; i < len(s.pending); i++ {
		p := &s.pending[i]
		if c.mustWait(s, p) {
			s.held = p.batch.From.Seq
			c.held = append(c.held, s)
			return
		}
		if c.handIn(p); p.down != nil {
			for ending := range c.ends(p.down) {
				ending.leaving = true
			}
		}
	}
}

// handInHeld submits the held batches that need not wait any more.
func (c *Client) handInHeld() {
	held := c.held
	c.held = nil
	for _, s := range held {
		if at := slices.IndexFunc(s.pending, func(p pending) bool { return s.held != 0 && p.batch.From.Seq == s.held }); at >= 0 {
			c.handInFrom(s, at)
		}
	}
}

// Ended is called when a session has ended. Its submitted batches still take effect. A forwarder's need not: its successor sends everything
// that is still in the outbox.
func (c *Client) Ended(key queue.SessionKey) {
	s := c.sessions[key]
	if s == nil {
		return
	}
	if s.ended = true; s.pending == nil || s.over || c.dead || key.Node == queue.Forwarders {
		c.drop(s)
	}
}

// drop forgets a session.
func (c *Client) drop(s *session) {
	s.drop()
	delete(c.sessions, s.key)
	if c.ready && c.leader != c.Node && s.key.Node != queue.Forwarders {
		c.do(Action{Kind: Release, Node: c.leader, Epoch: c.epoch, Session: s.key})
	}
}

// answerEnds answers the pending Down and Leave requests, so that closing does not wait for a group that has been leaderless for too long.
func (s *session) answerEnds(id uint64) (said []group.Event) {
	for i := range s.pending {
		p := &s.pending[i]
		if len(p.requests) == 0 {
			continue
		}
		_ = queue.Commands(p.batch.Data, func(command queue.Command) { // already parsed in Propose
			switch command.(type) {
			case *queue.Leave, *queue.Down:
				said = append(said, s.answer(id, p, queue.RequestOf(command), queue.Done)...)
			}
		})
	}
	return said
}

// answer answers a pending request, unless it is already answered.
func (s *session) answer(id uint64, p *pending, request uint32, outcome queue.Outcome) []group.Event {
	at := slices.Index(p.requests, request)
	if at < 0 {
		return nil
	}
	p.requests = slices.Delete(p.requests, at, at+1)
	return []group.Event{{Kind: queue.Answer, To: s.key, Request: request, Outcome: outcome, Group: id}}
}

// refuseRequests removes the requests from batches that were never submitted to a leader, and answers them.
func (s *session) refuseRequests(id uint64, count *Refusals) (said []group.Event) {
	for i := range s.pending {
		p := &s.pending[i]
		if p.handed || len(p.requests) == 0 {
			continue
		}
		rest, turned, err := queue.RejectNew(p.batch.Data, false, true, func(e queue.Effect) {
			if consumer, is := p.attaches[e.Request]; is {
				delete(p.attaches, e.Request)
				delete(s.consumers, consumer)
			}
			delete(p.detaches, e.Request)
			said = append(said, s.answer(id, p, e.Request, e.Outcome)...)
		})
		if err != nil || turned.Requests == 0 {
			continue
		}
		count.Requests += turned.Requests
		p.keepOnly(rest)
	}
	return said
}
