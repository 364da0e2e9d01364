package attach

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// Options configures a Client.
type Options struct {
	Group, Node uint64
	Owner       uint64        // the node that the group lives and dies with; 0: there is none
	EpochFloor  uint64        // exceeds the epochs of the node's earlier lives, whose answers may still arrive
	Patience    time.Duration // how long the group may be leaderless before new work is rejected
	Backlog     int           // how many bytes may wait for the group
}

// Client is the state of a node's sessions with respect to one group.
type Client struct {
	actions
	Options
	epoch     uint64             // of the newest attachment, requested or established
	leader    uint64             // the node it is to
	ready     bool               // it is established
	asked     []queue.SessionKey // the sessions listed in its request, and the node's record
	nodeDowns uint64             // how often the group had ended all sessions of this node, as of the last attachment
	known     bool               // nodeDowns has been reported
	sessions  map[queue.SessionKey]*session
	proposed  uint64 // count of batches, of all sessions
	search    search
	breaker   breaker
	backlog   backlog
	held      []*session // sessions with a batch that waits for others
	life      uint64     // of the owner; 0: not known
	dead      bool       // the owner is not alive
	cutOff    bool       // the connection to the owner has broken since the last attachment
	closed    bool
}

// NewClient makes a Client without sessions.
func NewClient(o Options) *Client {
	c := &Client{Options: o, epoch: o.EpochFloor, sessions: map[queue.SessionKey]*session{}}
	c.backlog.init(o.Backlog)
	return c
}

// ClientStatus is the externally visible state of a Client.
type ClientStatus struct {
	Ready    bool   // it is attached
	Leader   uint64 // the node it is attached to, or is asking
	Epoch    uint64
	Sessions int
	Refuses  bool // new work is rejected: the group has been leaderless for too long
	Waiting  int  // bytes of batches that are not applied
	Refusals
}

// Status returns the Client's current state.
func (c *Client) Status() ClientStatus {
	return ClientStatus{c.ready, c.leader, c.epoch, len(c.sessions), c.breaker.open, c.backlog.bytes, c.breaker.Refusals}
}

// Share is how many bytes one session may have in flight to the group: see dispatch.Handle.
func (c *Client) Share() int { return c.backlog.share }

// Propose accepts a session's batch, which takes effect exactly once, whichever node leads. Pending batches are limited by the session's
// share of the backlog and, while there is no leader, by the backlog itself. It returns the events to post to the session immediately.
// remembers means that groups remember their refusals.
func (c *Client) Propose(b oplog.Batch, remembers bool) (said []group.Event, err error) {
	if c.closed {
		return nil, oplog.ErrClosed
	}
	if b.From.Seq == 0 && c.ready { // it expects no answer
		c.handIn(&pending{batch: b})
		return nil, nil
	}
	key := queue.SessionKey{Node: b.From.Node, Session: b.From.Session}
	said, turned := c.reject(key, &b)
	if turned != nil && !errors.Is(turned, dispatch.ErrUnpublished) {
		return said, turned
	}
	s := c.session(key)
	s.renumber(&b)
	if len(s.pending) == 0 && b.From.Seq > 0 && key.Node != queue.Forwarders {
		s.last = max(s.last, b.From.Seq-1) // earlier batches are answered
	}
	if remembers {
		s.tellUnsent(&b)
		s.tellAccount(&b)
		s.tellHeard(&b)
	}
	c.proposed++
	if err := s.addPending(b, c.proposed); err != nil {
		return said, fmt.Errorf("group %d: %w", c.Group, err)
	}
	return append(said, c.submitNewest(s)...), turned
}

// submitNewest submits, holds or answers a session's newest batch, depending on the Client's state.
func (c *Client) submitNewest(s *session) (said []group.Event) {
	switch {
	case c.dead:
		return s.groupLost(c.Group)
	case s.unknown:
		if c.ready { // ends whatever the group still has of the session
			c.handIn(&pending{batch: oplog.Batch{Data: ending(s.key)}})
		}
		return c.forgotten(s)
	case c.ready && !s.stale:
		if s.held == 0 {
			c.handInFrom(s, len(s.pending)-1)
		}
	case c.ready:
		c.detach()
	case c.breaker.open:
		return s.answerEnds(c.Group)
	default:
		c.seek()
	}
	return nil
}

// inOrder returns all sessions in key order, so that the same history has the same outcome.
func (c *Client) inOrder() []*session {
	return slices.SortedFunc(maps.Values(c.sessions), func(a, b *session) int {
		return cmp.Or(cmp.Compare(a.key.Node, b.key.Node), cmp.Compare(a.key.Session, b.key.Session))
	})
}

func (c *Client) session(key queue.SessionKey) *session {
	s := c.sessions[key]
	if s == nil {
		s = &session{key: key, backlog: &c.backlog}
		c.sessions[key] = s
	}
	return s
}

// handIn submits a batch to the leader.
func (c *Client) handIn(p *pending) {
	p.handed = true
	c.do(Action{Kind: HandIn, Node: c.leader, Epoch: c.epoch, Number: p.place, Batch: p.batch})
}

// detach ends the attachment, and searches for a leader if there are sessions.
func (c *Client) detach() {
	c.ready, c.leader, c.held = false, 0, nil
	if len(c.sessions) > 0 {
		c.seek()
	}
}

// Receive takes the leader's events for a session, and returns those that are new. A leader on this node passes them directly, without an epoch.
func (c *Client) Receive(from, epoch uint64, to queue.SessionKey, events []group.Event) []group.Event {
	s := c.sessions[to]
	if !c.ready || c.leader != from || from != c.Node && c.epoch != epoch || s == nil || s.stale || s.unknown {
		return nil
	}
	events = s.filterEvents(events)
	if len(s.resume) > 0 {
		again := group.ResumingSession{Key: s.key, Seen: s.resume}
		s.resume = nil
		c.do(Action{Kind: Resume, Node: c.leader, Epoch: c.epoch, Sessions: []group.ResumingSession{again}})
	}
	if s.pending == nil && (to.Node == queue.Forwarders || s.ended) {
		c.drop(s)
	}
	if down := s.down; down != nil {
		s.down = nil
		c.completePending(down)
	}
	c.handInHeld()
	return events
}

// Attached establishes the attachment and resubmits every unanswered batch, in order. last is the number of each session's last applied
// batch. It reports whether the leader may proceed.
func (c *Client) Attached(leader, epoch uint64, last []uint64) bool {
	if c.ready || c.closed || c.dead || c.leader != leader || c.epoch != epoch || len(last) != len(c.asked) {
		return false
	}
	c.ready, c.held = true, nil
	c.search.end()
	c.closeBreaker("it has a leader")
	old := map[queue.SessionKey]uint64{}
	for i, key := range c.asked {
		old[key] = last[i]
	}
	ended := c.known && c.nodeDowns != last[0]
	c.nodeDowns, c.known = last[0], true
	stale := false
	var gone []*session
	first := len(c.actions)
	for _, s := range c.inOrder() {
		s.unreportedBytes = 0
		if s.unknown {
			continue
		}
		number, asked := old[s.key] // 0 for sessions that started after the request
		if !c.clearStale(s, number, asked) {
			stale = true
			continue
		}
		if !c.handInAgain(s, number, ended) {
			gone = append(gone, s)
		} else if s.ended && s.pending == nil {
			c.drop(s)
		}
	}
	c.cutOff = false
	c.asProposed(first) // a connection publishes on one session, and sends requests and acks on another: neither may overtake
	for _, s := range gone {
		s.leaving = s.leaving && !ended // otherwise its Down, and the rest of that batch, may have come too late
		if c.tell(s, c.forgotten(s)); s.ended {
			c.drop(s)
		}
	}
	c.handInHeld()
	if stale { // retry until the group has forgotten them
		c.detach()
	}
	return c.ready
}

// handInAgain resubmits a session's unanswered batches. It returns false for a session that the group has forgotten or may have forgotten:
// its batches may have been applied before all sessions of the node were ended, and must not be applied again.
func (c *Client) handInAgain(s *session, last uint64, ended bool) bool {
	forgotten := s.outdated || last < s.last || ended && last == 0 && slices.ContainsFunc(s.pending, func(p pending) bool { return p.handed && !p.applied })
	switch {
	case !forgotten || s.key.Node == queue.Forwarders:
		s.noteUnheard(last)
		c.handInFrom(s, 0)
		s.trim()
	case c.Owner != 0 && (!ended || !c.cutOff): // the owner has restarted or lost its lease, before that was noticed here
		c.tell(s, s.groupLost(c.Group))
		s.stale = last > 0
	default:
		if last > 0 { // a group in a new era knows an earlier state of it
			c.handIn(&pending{batch: oplog.Batch{Data: ending(s.key)}})
		}
		return false
	}
	return true
}

func (c *Client) tell(s *session, events []group.Event) {
	if len(events) > 0 {
		c.do(Action{Kind: Tell, Session: s.key, Events: events})
	}
}

// takenLeast is how many bytes a session must consume before they are reported to the leader.
const takenLeast = remoteWindow / 8

// Took records that bytes have reached a session. They are reported to the leader once the session has capacity for more.
func (c *Client) Took(to queue.SessionKey, bytes int) {
	s := c.sessions[to]
	if s == nil {
		return
	}
	if s.unreportedBytes += bytes; s.unreportedBytes >= takenLeast && !s.asking {
		s.asking = true
		c.do(Action{Kind: Watch, Session: to})
	}
}

// HasRoom is called when a watched session has capacity.
func (c *Client) HasRoom(of queue.SessionKey) {
	s := c.sessions[of]
	if s == nil || !s.asking {
		return
	}
	bytes := s.unreportedBytes
	s.asking, s.unreportedBytes = false, 0
	if c.ready && c.leader != c.Node && bytes > 0 {
		c.do(Action{Kind: Taken, Node: c.leader, Epoch: c.epoch, Session: of, Bytes: bytes})
	}
}

// Close stops the Client: it proposes nothing further.
func (c *Client) Close() {
	c.closed = true
	for timer := range Timers {
		c.do(Action{Kind: Stop, Timer: timer})
	}
}

// String describes the Client's pending state.
func (c *Client) String() string {
	text := fmt.Sprintf("group %d, leader %d, epoch %d, ready %v", c.Group, c.leader, c.epoch, c.ready)
	for _, s := range c.inOrder() {
		text += fmt.Sprintf("\n%v: last %d", s.key, s.last)
		for i := range s.pending {
			p := &s.pending[i]
			text += fmt.Sprintf("; batch %d: applied %v, again %v, requests %v", p.batch.From.Seq, p.applied, p.again, p.requests)
		}
		for id, consumer := range s.consumers {
			text += fmt.Sprintf("; consumer %d: %+v", id, *consumer)
		}
	}
	return text
}
