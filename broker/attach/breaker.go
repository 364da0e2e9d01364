package attach

import (
	"fmt"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// breaker is a circuit breaker that rejects new work for a group that has been leaderless for too long. The Client knows when there is a
// leader, so it needs no probes or failure counts: the search for a leader starts the timer, and the attachment stops it.
type breaker struct {
	open  bool
	runs  bool     // the timer is running
	told  bool     // the drop of a message published without confirms has been logged
	since Refusals // the counts when it opened
	Refusals
}

// Refusals counts what was rejected before it reached a group.
type Refusals struct {
	Leaderless uint64 // messages, because there was no leader
	Full       uint64 // messages, because the backlog was full
	Requests   uint64 // consumers, gets and the like
}

// News is a change in the route to a group that is to be logged.
type News struct {
	Refuses    bool     // new work is rejected from now on
	Again      string   // or it is accepted again, for this reason
	Refused    Refusals // while the breaker was open
	Dropped    queue.ID // or messages for this queue are dropped without their publisher being notified
	Leaderless bool     // because the group has no leader
}

// startPatience starts the breaker's timer, unless it is running or the breaker is open.
func (c *Client) startPatience() {
	if b := &c.breaker; !b.open && !b.runs {
		b.runs = true
		c.wait(Patience, c.Patience)
	}
}

// closeBreaker stops the timer and closes the breaker, if it is open.
func (c *Client) closeBreaker(why string) {
	b := &c.breaker
	if b.runs {
		b.runs = false
		c.stop(Patience)
	}
	b.told = false
	if !b.open {
		return
	}
	b.open = false
	c.backlog.setUnbounded(false)
	refused := Refusals{Leaderless: b.Leaderless - b.since.Leaderless, Requests: b.Requests - b.since.Requests}
	c.do(Action{Kind: Report, News: &News{Again: why, Refused: refused}})
}

// openBreaker opens the breaker after too long without a leader. Accepted batches are kept, but sessions need not wait for them.
func (c *Client) openBreaker() {
	b := &c.breaker
	if b.runs = false; b.open || c.ready || c.dead {
		return
	}
	b.open, b.told, b.since = true, false, b.Refusals
	c.backlog.setUnbounded(true)
	c.do(Action{Kind: Report, News: &News{Refuses: true}})
	for _, s := range c.inOrder() {
		events := append(s.refuseRequests(c.Group, &b.Refusals), s.answerEnds(c.Group)...)
		c.tell(s, append(events, group.Event{Kind: queue.DontWait, To: s.key, Group: c.Group}))
	}
}

// mayTake reports whether the messages and the requests of a batch are accepted.
func (c *Client) mayTake(key queue.SessionKey) (messages, requests bool) {
	switch {
	case c.dead: // the Client answers in the group's place
		return true, true
	case c.breaker.open:
		return false, false
	case !c.backlog.full():
		return true, true
	}
	return c.ready && key.Node != queue.Forwarders, true // with a leader, senders that can wait get backpressure instead
}

// reject removes the rejected commands from a batch, and returns the events for its session. With dispatch.ErrRefused nothing is left; with
// dispatch.ErrUnpublished everything but the messages is.
func (c *Client) reject(key queue.SessionKey, batch *oplog.Batch) (said []group.Event, err error) {
	messages, requests := c.mayTake(key)
	if messages && requests {
		return nil, nil
	}
	rest, rejected, err := queue.RejectNew(batch.Data, !messages, !requests, func(e queue.Effect) {
		e.To = key
		said = append(said, group.Event{Effect: e, Group: c.Group})
	})
	if err != nil {
		return nil, fmt.Errorf("group %d: %w", c.Group, err)
	}
	c.count(&rejected)
	if key.Node == queue.Forwarders { // a forwarder gets the error, and retries
		said = nil
	}
	if len(rest) > 0 && !requests && c.sessions[key] == nil {
		if told, knows := c.endUnknown(key, rest); !knows {
			said, rest = append(said, told...), nil
		}
	}
	if len(rest) == 0 {
		return said, dispatch.ErrRefused
	}
	batch.Data = rest
	if rejected.Messages > 0 {
		return said, dispatch.ErrUnpublished
	}
	return said, nil
}

// count counts what was rejected. Messages dropped without a nack are logged once.
func (c *Client) count(rejected *queue.RejectedParts) {
	b := &c.breaker
	b.Requests += rejected.Requests
	if b.open {
		b.Leaderless += rejected.Messages
	} else {
		b.Full += rejected.Messages
	}
	if rejected.Silent > 0 && !b.told {
		b.told = true
		c.do(Action{Kind: Report, News: &News{Dropped: rejected.Queue, Leaderless: b.open}})
	}
}

// endUnknown answers the end of a session that the group has never seen, because none of its batches was accepted. knows reports that the
// group does know one of the ended sessions.
func (c *Client) endUnknown(key queue.SessionKey, data []byte) (said []group.Event, knows bool) {
	_ = queue.Commands(data, func(command queue.Command) { // RejectNew has already parsed it
		if down, is := command.(*queue.Down); is {
			for range c.ends(down) {
				knows = true
			}
		}
		if request := queue.RequestOf(command); request != 0 {
			said = append(said, group.Event{Kind: queue.Answer, To: key, Request: request, Group: c.Group})
		}
	})
	return said, knows
}
