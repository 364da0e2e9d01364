package attach

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// A candidate that does not answer is retried later. Attempts are separated by a pause, because two nodes that each name the other as
// leader would cause a busy loop. A new leader announces itself, and is asked immediately.
const (
	answerTime      = 250 * time.Millisecond
	answerDoublings = 7 // doubled on each timeout: an answer needs a log entry, which may take many seconds on saturated disks
	askPause        = 20 * time.Millisecond
	askTurns        = 50            // after this many attempts, or once the breaker is open,
	restPause       = 10 * askPause // this longer pause applies
)

// search is the search for a leader.
type search struct {
	on      bool
	turn    int            // attempts so far
	late    int            // attempts that timed out
	last    uint64         // the node asked last
	hint    uint64         // the reported leader; 0: unknown
	resting bool           // no attempt is made until the pause is over
	wanted  bool           // an attempt is due after the pause
	told    bool           // Client.Search is about to be called
	number  [Timers]uint64 // of the newest timer of each kind
}

func (s *search) end() { s.on, s.wanted, s.turn, s.late, s.last = false, false, 0, 0, 0 }

// Facts is what a Client needs to know to find a leader.
type Facts struct {
	Here    bool     // the group is led on this node
	Members []uint64 // the nodes that are to hold it; during a move the leader may be another
	Leader  uint64   // the leader that this node's member follows, or else the last that announced itself; 0: none
}

// seek searches for the leader until the Client is attached to it.
func (c *Client) seek() {
	if c.closed || c.dead {
		return
	}
	c.startPatience()
	if !c.search.on {
		c.search.on = true
		c.scheduleSearch()
	}
}

// scheduleSearch requests the next attempt as soon as the pause allows.
func (c *Client) scheduleSearch() {
	s := &c.search
	if !s.on {
		return
	}
	if s.wanted = true; !s.resting && !s.told {
		s.told = true
		c.do(Action{Kind: Search})
	}
}

// Search asks the next candidate to attach this node.
func (c *Client) Search(f Facts) {
	s := &c.search
	s.told, s.wanted = false, false
	if c.ready || c.closed || c.dead || len(c.sessions) == 0 && !c.breaker.open {
		if s.end(); len(c.sessions) == 0 {
			c.closeBreaker("nobody uses them")
		}
		return
	}
	pause := askPause
	if c.breaker.open || s.turn >= askTurns {
		pause = restPause
	}
	to := c.candidate(f)
	s.turn++
	s.resting = true
	c.wait(Pause, pause)
	if to == 0 {
		s.wanted = true
		return
	}
	s.hint, s.last = 0, to
	c.epoch++
	c.leader = to
	c.do(Action{Kind: Ask, Node: to, Epoch: c.epoch, Sessions: c.resumptions()})
	c.wait(Answer, answerTime<<min(s.late, answerDoublings))
}

// candidate returns the node to ask next.
func (c *Client) candidate(f Facts) uint64 {
	if c.search.hint != 0 && c.search.hint != c.Node {
		return c.search.hint
	}
	if f.Here {
		return c.Node
	}
	others := slices.DeleteFunc(slices.Clone(f.Members), func(node uint64) bool { return node == c.Node })
	if f.Leader != c.search.last && f.Leader != 0 && f.Leader != c.Node { // any other member may be frozen, which would cost a timeout
		return f.Leader
	}
	if len(others) == 0 {
		return 0
	}
	return others[c.search.turn%len(others)]
}

// resumptions returns what a leader needs to know about the sessions, and records which ones the request lists. The first item is the node's record.
func (c *Client) resumptions() []group.ResumingSession {
	record := queue.SessionKey{Node: c.Node, Session: queue.NodeRecord}
	list := append(make([]group.ResumingSession, 0, len(c.sessions)+1), group.ResumingSession{Key: record})
	c.asked = append(c.asked[:0], record)
	for _, s := range c.inOrder() {
		if !s.unknown {
			list = append(list, s.resumption())
			c.asked = append(c.asked, s.key)
		}
	}
	return list
}

func (c *Client) wait(timer Timer, after time.Duration) {
	c.search.number[timer]++
	c.do(Action{Kind: Wait, Timer: timer, Number: c.search.number[timer], After: after})
}

// stop stops a timer. If it has already fired, its timeout is ignored.
func (c *Client) stop(timer Timer) {
	c.search.number[timer]++
	c.do(Action{Kind: Stop, Timer: timer})
}

// TimeOut is called when a timer has expired.
func (c *Client) TimeOut(timer Timer, number uint64) {
	if c.closed || c.search.number[timer] != number {
		return
	}
	switch timer {
	case Pause:
		if c.search.resting = false; c.search.wanted {
			c.scheduleSearch()
		}
	case Answer:
		if c.search.on {
			c.search.late++
		}
		c.scheduleSearch()
	case Patience:
		c.openBreaker()
	}
}

// Leads is called when a node becomes the group's leader.
func (c *Client) Leads(node uint64) {
	if c.ready && c.leader == node {
		return
	}
	c.search.hint, c.search.resting = node, false
	if c.ready || c.leader != node { // anything still to come from the previous leader is stale
		c.detach()
	}
	c.scheduleSearch()
}

// LeadsNot is called when this node loses the group's leadership.
func (c *Client) LeadsNot() {
	if c.leader == c.Node {
		c.search.hint = 0
		c.detach()
	}
}

// Refused is called when a node that was asked does not lead the group, or has stopped leading it. hint is the node that may.
func (c *Client) Refused(from, epoch, hint uint64) {
	if epoch == c.epoch && from == c.leader {
		c.restartSearch(hint)
	}
}

// Lost is called when the connection to a node is broken.
func (c *Client) Lost(node uint64) {
	c.cutOff = c.cutOff || node == c.Owner
	if c.leader == node {
		c.restartSearch(0)
	}
}

// Failed is called when something could not be sent to a node under an epoch. The actions that follow it are dropped too.
func (c *Client) Failed(node, epoch uint64) {
	c.forget(node, epoch)
	if epoch == c.epoch {
		c.restartSearch(0)
	}
}

// Renewed is called when the group has started a new era.
func (c *Client) Renewed() {
	for _, s := range c.sessions {
		for _, con := range s.consumers {
			s.outdated = s.outdated || con.seen > 0
		}
	}
	c.restartSearch(0)
}

// restartSearch searches for another leader, starting with the node hint unless that is 0.
func (c *Client) restartSearch(hint uint64) {
	c.search.hint = hint
	c.detach()
	c.scheduleSearch()
}
