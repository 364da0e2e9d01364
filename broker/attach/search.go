package attach

import (
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// Who is asked to be the leader and does not answer is asked again later. Nobody is asked without a pause: two that take each other for the
// leader would be asked without end. Whoever begins to lead says so, and is asked at once.
const (
	answerTime      = 250 * time.Millisecond
	answerDoublings = 7 // each time that it runs out: an answer takes an entry, which may wait many seconds for saturated disks
	askPause        = 20 * time.Millisecond
	askTurns        = 50            // and after so many of them, or once the breaker is open,
	restPause       = 10 * askPause // a longer one
)

// search is the search for a leader.
type search struct {
	on      bool
	turn    int            // how often somebody was looked for
	late    int            // how often no answer came in time
	last    uint64         // who was asked last
	hint    uint64         // who is said to lead; 0: nobody knows
	resting bool           // nobody is asked until the pause is over
	wanted  bool           // and then somebody is
	told    bool           // Client.Search is about to be called
	number  [Timers]uint64 // of the newest timer of each kind
}

func (s *search) end() { s.on, s.wanted, s.turn, s.late, s.last = false, false, 0, 0, 0 }

// Facts is what a Client has to know to find a leader.
type Facts struct {
	Here    bool     // the group is led on this node
	Members []uint64 // the nodes that hold it
	Leader  uint64   // whom this node's member follows; 0: nobody, or there is none
}

// seek looks for the leader until the Client is attached to it.
func (c *Client) seek() {
	if c.closed || c.dead {
		return
	}
	c.startPatience()
	if !c.search.on {
		c.search.on = true
		c.look()
	}
}

// look has somebody asked as soon as that may be.
func (c *Client) look() {
	s := &c.search
	if !s.on {
		return
	}
	if s.wanted = true; !s.resting && !s.told {
		s.told = true
		c.do(Action{Kind: Search})
	}
}

// Search asks somebody to be the leader.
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

// candidate is who is asked next.
func (c *Client) candidate(f Facts) uint64 {
	if c.search.hint != 0 && c.search.hint != c.Node {
		return c.search.hint
	}
	if f.Here {
		return c.Node
	}
	others := slices.DeleteFunc(slices.Clone(f.Members), func(node uint64) bool { return node == c.Node })
	if f.Leader != c.search.last && slices.Contains(others, f.Leader) { // any other may be frozen, and would be waited for
		return f.Leader
	}
	if len(others) == 0 {
		return 0
	}
	return others[c.search.turn%len(others)]
}

// resumptions is what a leader has to know of the sessions, and notes whom it was asked for with. The first is the node's record.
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

// stop stops a timer. One that is stopped too late counts for nothing.
func (c *Client) stop(timer Timer) {
	c.search.number[timer]++
	c.do(Action{Kind: Stop, Timer: timer})
}

// TimeOut is told that a timer has run out.
func (c *Client) TimeOut(timer Timer, number uint64) {
	if c.closed || c.search.number[timer] != number {
		return
	}
	switch timer {
	case Pause:
		if c.search.resting = false; c.search.wanted {
			c.look()
		}
	case Answer:
		if c.search.on {
			c.search.late++
		}
		c.look()
	case Patience:
		c.openBreaker()
	}
}

// Leads is told that a node begins to lead the group.
func (c *Client) Leads(node uint64) {
	if c.ready && c.leader == node {
		return
	}
	c.search.hint, c.search.resting = node, false
	if c.ready || c.leader != node { // what the one before says from now on is older than this
		c.detach()
	}
	c.look()
}

// LeadsNot is told that the group is led on this node no more.
func (c *Client) LeadsNot() {
	if c.leader == c.Node {
		c.search.hint = 0
		c.detach()
	}
}

// Refused is told that a node that was asked does not lead the group, or no longer, and who may.
func (c *Client) Refused(from, epoch, hint uint64) {
	if epoch == c.epoch && from == c.leader {
		c.again(hint)
	}
}

// Lost is told that the way to a node is broken.
func (c *Client) Lost(node uint64) {
	if c.leader == node {
		c.again(0)
	}
}

// Failed is told that something under an epoch could not be given to a node: nothing that comes behind it is.
func (c *Client) Failed(node, epoch uint64) {
	c.forget(node, epoch)
	if epoch == c.epoch {
		c.again(0)
	}
}

// Renewed is told that the group has begun anew, in another era.
func (c *Client) Renewed() {
	for _, s := range c.sessions {
		for _, con := range s.consumers {
			s.outdated = s.outdated || con.seen > 0
		}
	}
	c.again(0)
}

// again looks for another leader: first at the node hint, unless that is 0.
func (c *Client) again(hint uint64) {
	c.search.hint = hint
	c.detach()
	c.look()
}
