package copies

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/store/oplog"
)

// healing is what a node does about damage on its disk. owner: Arrange
type healing struct {
	met     map[uint64]bool      // the groups whose damage is known
	closed  map[uint64]time.Time // since when copies are closed that are to be dropped
	spoilt  map[uint64]bool      // the groups whose copies cannot be replaced in this directory
	stays   error                // what the node cannot be rid of
	givesUp error                // why it gives up all its groups; nil: it does not
	given   map[uint64]bool      // those it has given up
	said    bool                 // the log says what keeps it from that
	round   *round               // of questions whether it may begin with that; nil: it is not about to
	left    bool                 // it was told that everything is given up
	eras    map[uint64]uint64    // of groups, as the sessions have heard of them
}

func newHealing() healing {
	return healing{met: map[uint64]bool{}, spoilt: map[uint64]bool{}, closed: map[uint64]time.Time{}, given: map[uint64]bool{}, eras: map[uint64]uint64{}}
}

// asking is what the leader of a group was asked about the copy here, which is damaged.
type asking struct {
	closed bool // the copy is
	answer answer
	at     time.Time // when that came
}

// answerTime is for how long it holds that a group would go on without a copy. Its leader counts on that for twice as long.
const answerTime = 1500 * time.Millisecond

// answer is whether a group does without the copy here.
type answer int

const (
	pending answer = iota
	no
	yes
)

// heal gives up the copy of a group if it is damaged, and lets the other members send theirs. It takes several calls: the copy is closed
// once the group would go on without it, and dropped once nobody counts on what it has had.
func (c *Copies) heal(id uint64, l *Layout) error {
	damage, served := c.Groups.Served()[id]
	if !served {
		damage = c.Refuses(id)
	}
	if damage == nil && !c.given[id] {
		damage = c.givesUp
	}
	if damage == nil || len(l.Of(id).Members) < 3 || c.spoilt[id] && c.givesUp == nil {
		return nil
	}
	if !served && c.missed(id) {
		c.Logger.Warn().Uint64("group", id).Msg("the group cannot do without this node's copy: another one has gone meanwhile. It is used again")
		delete(c.closed, id)
		c.note(id, nil) // so that it is opened
		return nil
	}
	if c.released(id, !served) != yes {
		return nil
	}
	if !served {
		return c.replace(id)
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

// missedTime is how long a group may take to do without a copy that was closed: longer than an ordinary change of leader.
const missedTime = 3 * time.Second

// missed reports whether a group does not do without a copy that was closed so that it can be dropped. The group would have gone on, but another member has gone
// too, and those that are left need this one. While its leader is being asked about the copy nothing changes: it takes the copy for closed.
func (c *Copies) missed(id uint64) bool {
	since, closed := c.closed[id]
	if !closed || time.Since(since) < missedTime {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	asked := c.asked[id]
	return asked == nil || asked.answer == no
}

// replace drops a copy that is closed, and opens one that the others send; or none, if the node gives up all.
func (c *Copies) replace(id uint64) error {
	delete(c.closed, id) // the group does without it

	if _, err := c.Member.Term(id); err != nil && c.givesUp == nil { // as the node that it is it cannot go on without knowing what it has promised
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
	c.Logger.Warn().Uint64("group", id).Msg("the damaged copy of the group was dropped; the others send theirs")
	err = c.open(id, nil)
	if again := c.Refuses(id); again != nil { // nothing of it was left, and it is met again
		c.cannotReplace(id, again)
	}
	return err
}

// cannotReplace leaves a copy closed until the node begins anew.
func (c *Copies) cannotReplace(id uint64, why error) {
	c.stays, c.spoilt[id] = cmp.Or(c.stays, why), true
}

// released reports whether a group does without the copy here. Unless it does, its leader is asked until the next time.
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

// ask asks the leader of a group whether it does without the copy here.
func (c *Copies) ask(id uint64, closed bool) {
	term, _ := c.Member.Term(id) // if it cannot be read, the copy is dropped only together with the node's number: see replace
	asked := &asking{closed: closed}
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

// search looks for more as soon as something damaged is met.
func (c *Copies) search() {
	found := false
	for id := range c.Damage() {
		found, c.met[id] = found || !c.met[id], true
	}
	if found && c.givesUp == nil {
		c.readAll()
	}
}

// readAll has all copies read. Those that are damaged then refuse.
func (c *Copies) readAll() {
	c.Logger.Warn().Msg("something stored here is damaged: everything else is read too")
	c.reading.Add(1)
	c.Member.Search(slices.Sorted(maps.Keys(c.Groups.Served())), func() {
		c.reading.Add(-1)
		c.Member.Look()
		c.Logger.Warn().Int("damaged", len(c.Damage())).Msg("everything stored here was read")
	})
}
