package copies

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/store/oplog"
)

// healing is the state of a node's response to damage on its disk. owner: Arrange
type healing struct {
	met       map[uint64]bool      // the groups whose damage is known
	closed    map[uint64]time.Time // when each copy that is to be dropped was closed
	spoilt    map[uint64]bool      // the groups whose copies cannot be replaced in this directory
	permanent error                // damage that the node cannot get rid of
	givesUp   error                // why it gives up all its groups; nil: it does not
	given     map[uint64]bool      // the groups it has given up
	said      map[uint64]bool      // the groups that were logged as obstacles to that
	round     *round               // the poll on whether it may begin; nil: it does not intend to
	reopened  bool                 // a damaged copy is used again, and has forgotten its damage
	left      bool                 // Member.Anew was called
	eras      map[uint64]uint64    // by group, as the sessions were last notified
}

func newHealing() healing {
	return healing{
		met: map[uint64]bool{}, spoilt: map[uint64]bool{}, closed: map[uint64]time.Time{}, given: map[uint64]bool{}, said: map[uint64]bool{},
		eras: map[uint64]uint64{},
	}
}

// releaseRequest is a request to a group's leader to release the damaged copy here.
type releaseRequest struct {
	closed bool // the copy is closed
	answer answer
	at     time.Time // when the answer arrived
}

// answerTime is how long the answer that a group would stay available without a copy remains valid. The leader honours it for twice as long.
const answerTime = 1500 * time.Millisecond

// answer is whether a group releases the copy here.
type answer int

const (
	pending answer = iota
	no
	yes
)

// heal gives up the copy of a group if it is damaged, and lets the other members send theirs. It takes several calls: the copy is closed
// once the group would stay available without it, and dropped once the group relies on none of its data.
// A copy that it has closed is either dropped or used again, however the members change meanwhile.
func (c *Copies) heal(id uint64, l *Layout) error {
	due := l.Holds(id, c.Node) || c.givesUp != nil && c.serves(id) // a node that gives up cannot wait for the target of a move
	if _, begun := c.closed[id]; !begun && (!due || !l.replaceable(id, c.Node)) {
		return nil
	}
	damage, served := c.Groups.Served()[id]
	if !served {
		damage = c.Refuses(id)
	}
	if damage == nil && !c.given[id] {
		damage = c.givesUp
	}
	if damage == nil || c.spoilt[id] && c.givesUp == nil {
		return nil
	}
	if !served && c.stillNeeded(id) {
		c.Logger.Warn().Uint64("group", id).Msg("the group cannot do without this node's copy: another one has gone meanwhile. It is used again")
		delete(c.closed, id)
		c.note(id, nil)    // so that Arrange reopens it
		delete(c.seen, id) // even if it is to leave
		c.reopened = c.reopened || !errors.Is(damage, oplog.ErrOutdated)
		return nil
	}
	if c.released(id, !served) != yes {
		return nil
	}
	if !served {
		return c.replace(id, l)
	}
	c.Logger.Error().Err(damage).Uint64("group", id).Msg("this node's copy of the group is no longer used")
	c.note(id, damage)
	if err := c.Groups.Close(id); err != nil {
		c.Logger.Debug().Err(err).Uint64("group", id).Msg("closing what is damaged")
	}
	c.closed[id] = time.Now()
	c.Member.Look()
	return nil
}

// releaseTimeout is how long a group may take to release a closed copy. It is longer than an ordinary change of leader.
const releaseTimeout = 3 * time.Second

// stillNeeded reports whether a group fails to release a copy that was closed in order to be dropped. The group would have stayed
// available, but another member has gone too, and the remaining ones need this one. It is false while a request is pending, because the
// leader assumes that the copy is closed.
func (c *Copies) stillNeeded(id uint64) bool {
	since, closed := c.closed[id]
	if !closed || time.Since(since) < releaseTimeout {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	asked := c.asked[id]
	return asked == nil || asked.answer == no
}

// replace drops a closed copy, and opens an empty one for the others to fill, unless the node is to leave this group or all.
func (c *Copies) replace(id uint64, l *Layout) error {
	delete(c.closed, id) // the group has released it

	if _, err := c.Member.Term(id); err != nil && c.givesUp == nil { // the node cannot keep its id without knowing its term and vote
		c.cannotReplace(id, err)
		return nil
	}
	err := c.Member.Drop(id)
	if err != nil && !errors.Is(err, oplog.ErrDamaged) {
		return err
	}
	if err != nil && c.givesUp == nil {
		c.cannotReplace(id, err)
		return nil
	}
	c.note(id, nil)
	delete(c.met, id)
	if c.givesUp != nil {
		c.given[id] = true
		c.Member.Look()
		return nil
	}
	if !l.Holds(id, c.Node) {
		return nil
	}
	c.Logger.Warn().Uint64("group", id).Msg("this node's copy of the group was dropped; the others send theirs")
	err = c.open(id, nil)
	if again := c.Refuses(id); again != nil { // the damage persists although the copy was dropped
		c.cannotReplace(id, again)
	}
	return err
}

// cannotReplace leaves a copy closed until the node starts again, empty.
func (c *Copies) cannotReplace(id uint64, why error) {
	c.permanent, c.spoilt[id] = cmp.Or(c.permanent, why), true
}

// released returns the latest answer on whether a group releases the copy here. Unless that is yes or still pending, it asks the leader
// again, for the next call.
func (c *Copies) released(id uint64, closed bool) answer {
	c.mu.Lock()
	last := pending
	if asked := c.asked[id]; asked != nil && asked.closed == closed {
		if last = asked.answer; last == pending {
			c.mu.Unlock()
			return pending
		}
		if !closed && time.Since(asked.at) > answerTime {
			last = no
		}
	}
	delete(c.asked, id)
	c.mu.Unlock()
	if last != yes {
		c.ask(id, closed)
	}
	return last
}

// ask asks the leader of a group to release the copy here.
func (c *Copies) ask(id uint64, closed bool) {
	term, _ := c.Member.Term(id) // if it is unreadable, the copy is dropped only together with the node's id: see replace
	asked := &releaseRequest{closed: closed}
	c.mu.Lock()
	c.asked[id] = asked
	c.mu.Unlock()
	c.Groups.Release(id, term, closed, func(free bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if asked.answer, asked.at = no, time.Now(); free {
			asked.answer = yes
			c.Member.Look()
		}
	})
}

// search starts a scan of all copies as soon as new damage is met, or a damaged copy was reopened. A full disk is no reason for one.
func (c *Copies) search() {
	found := c.reopened
	c.reopened = false
	for id, damage := range c.Damage() {
		if !errors.Is(damage, oplog.ErrOutdated) {
			found, c.met[id] = found || !c.met[id], true
		}
	}
	if found && c.givesUp == nil {
		c.readAll()
	}
}

// readAll starts a scan of all copies. Those found damaged then reject proposals.
func (c *Copies) readAll() {
	c.Logger.Warn().Msg("something stored here is damaged: everything else is read too")
	c.reading.Add(1)
	c.Member.Search(slices.Sorted(maps.Keys(c.Groups.Served())), func() {
		c.reading.Add(-1)
		c.Member.Look()
		c.Logger.Warn().Int("damaged", len(c.Damage())).Msg("everything stored here was read")
	})
}
