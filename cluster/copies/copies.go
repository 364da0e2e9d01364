// Package copies owns a node's copies of groups: it opens those that the node is to hold, replaces those that are damaged, lets them begin
// anew in another era, and drops those that the node has left. What a group does is its broker's, what is stored of it the log's.
package copies

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store/oplog"
)

// Groups serves the groups that have a copy here: it is the broker.
type Groups interface {
	// Open begins to serve a group from its copy here, which begins with these members. With none it is sent by the others.
	Open(id uint64, members []uint64) error
	// Close ends that. What is stored stays.
	Close(id uint64) error
	// Served returns the groups that are served, each with what of it is damaged, nil if nothing is.
	Served() map[uint64]error
	// Renewed tells the sessions that a group has begun anew.
	Renewed(id uint64)
	// Release asks the leader of a group whether it does without the copy here. term is the newest that the copy knows of, closed says that it
	// is not served.
	Release(id, term uint64, closed bool, done func(free bool))
}

// Member is this node as a member of its cluster. Its methods do not wait.
type Member interface {
	// Has reports whether a copy of a group is stored here, or may be: what cannot be read counts.
	Has(id uint64) bool
	// Left reports whether a group's own log says that this node is no longer a member, or said so when it was closed.
	Left(id uint64) bool
	// Era returns which era of a group is open here, and Advance makes what is stored of one that is closed part of an era: see
	// raftlog.Host.Advance.
	Era(id uint64) uint64
	Advance(id, era uint64, keep bool, first []uint64) (advanced bool, err error)
	// Drop removes what is stored of a group that is closed.
	Drop(id uint64) error
	// Term returns the newest term that is known here of a group.
	Term(id uint64) (uint64, error)
	// Search reads all that is stored of groups, then calls done; what is damaged then refuses.
	Search(ids []uint64, done func())
	// Stuck tells why damage cannot be removed from the disk, nil if it can. Anew is told when this node has given up all its groups because
	// of that: it is to begin anew, with nothing.
	Stuck() error
	Anew(why error)
	// Look has Copies.Arrange called soon.
	Look()
	// Spare has this node lead nothing, and gives to others what it alone has.
	Spare()
}

// Copies is a node's copies of groups. Arrange is called by one at a time; everything else may be called at any time.
type Copies struct {
	Node   uint64
	Member Member // nil: the node is alone
	Groups Groups
	Logger zerolog.Logger

	layout  atomic.Pointer[Layout]
	reading atomic.Int32          // searches for damage that are under way
	stuck   atomic.Pointer[error] // healing.stays, for everybody

	mu      sync.Mutex // guards what follows, and changes of layout
	damaged map[uint64]error
	asked   map[uint64]*asking // about copies that are given up

	seen map[uint64]uint64 // the era in which each group was met. owner: Arrange
	healing
}

// New makes Copies of groups that are laid out like this.
func New(node uint64, member Member, places map[uint64]Place) *Copies {
	c := &Copies{Node: node, Member: member, damaged: map[uint64]error{}, asked: map[uint64]*asking{}, seen: map[uint64]uint64{}, healing: newHealing()}
	c.layout.Store(newLayout(places))
	return c
}

// Layout is where all groups are.
func (c *Copies) Layout() *Layout { return c.layout.Load() }

// Begin opens all groups that are to have a copy here, and those that are to leave and still need this node.
func (c *Copies) Begin() error {
	l := c.Layout()
	for _, id := range l.IDs {
		if err := c.meet(id, l); err != nil {
			return err
		}
		if !l.Holds(id, c.Node) {
			continue
		}
		if err := c.open(id, l.begins(id, c.Node)); err != nil {
			return err
		}
	}
	return nil
}

// meet looks, once in each era of a group, whether it is on its way to other nodes and needs this one.
func (c *Copies) meet(id uint64, l *Layout) error {
	era := l.Of(id).Era
	if last, met := c.seen[id]; met && last == era || c.Member == nil {
		return nil
	}
	if !l.Holds(id, c.Node) && !c.serves(id) {
		if err := c.openLeaving(id, l); err != nil {
			return err
		}
	}
	c.seen[id] = era
	return nil
}

// openLeaving opens the copy of a group that is to leave this node, or begins one that the node has yet to begin. Until the group's own log
// says otherwise, its vote may be needed, and nobody else may have its messages.
func (c *Copies) openLeaving(id uint64, l *Layout) error {
	first := l.owes(id, c.Node)
	if first == nil && !c.Member.Has(id) {
		return nil
	}
	_, err := c.enter(id)
	switch {
	case err != nil:
	case c.Member.Has(id): // else it was of an era that is over
		err = c.Groups.Open(id, nil)
	case first != nil && c.neverHad(id):
		err = c.Groups.Open(id, first)
	}
	if errors.Is(err, oplog.ErrDamaged) { // it is not noted: nobody would replace it
		c.Logger.Error().Err(err).Uint64("group", id).Msg("the copy of a group that is to leave this node stays closed; warren store export writes what can be read")
		return nil
	}
	return err
}

// neverHad tells that of a group without a copy here: one that was dropped leaves its term.
func (c *Copies) neverHad(id uint64) bool {
	term, err := c.Member.Term(id)
	return err == nil && term == 0
}

// Arrange tells where the groups are now. Those that are to have a copy here and have none are opened, and those that this node has left are
// dropped.
func (c *Copies) Arrange(places map[uint64]Place) error {
	l := newLayout(places)
	c.mu.Lock()
	c.layout.Store(l)
	c.mu.Unlock()
	for _, id := range l.IDs {
		c.advance(id, l)
		if err := c.meet(id, l); err != nil {
			return err
		}
		if !l.Holds(id, c.Node) {
			continue
		}
		if err := c.heal(id, l); err != nil {
			return err
		}
		if !c.serves(id) && c.Refuses(id) == nil && !c.given[id] {
			if err := c.open(id, l.begins(id, c.Node)); err != nil {
				return err
			}
		}
	}
	c.search()
	c.giveUp(l)
	return c.dropLeft(l)
}

func (c *Copies) dropLeft(l *Layout) error {
	for id := range c.Groups.Served() {
		if l.Holds(id, c.Node) || !c.Member.Left(id) {
			continue
		}
		if err := c.leave(id, l); err != nil {
			return err
		}
	}
	return nil
}

// leave closes a copy and drops it, unless it was added again meanwhile: its leader may know a newer layout.
func (c *Copies) leave(id uint64, l *Layout) error {
	if err := c.Groups.Close(id); err != nil {
		return err
	}
	if !c.Member.Left(id) {
		return c.openLeaving(id, l)
	}
	c.Logger.Info().Uint64("group", id).Msg("this node has left the group")
	return c.Member.Drop(id)
}

// open has a group served from its copy. One that is damaged is noted.
func (c *Copies) open(id uint64, members []uint64) error {
	_, err := c.enter(id)
	if err == nil {
		err = c.Groups.Open(id, members)
	}
	if errors.Is(err, oplog.ErrDamaged) {
		c.Logger.Error().Err(err).Msg("the queues of this group refuse, the others serve; warren store export writes what can be read")
		c.note(id, err)
		return nil
	}
	return err
}

func (c *Copies) serves(id uint64) bool {
	_, served := c.Groups.Served()[id]
	return served
}

// note notes why a copy cannot be opened, or that it can.
func (c *Copies) note(id uint64, damage error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.damaged[id] = damage; damage == nil {
		delete(c.damaged, id)
	}
}

// Refuses tells why the copy of a group could not be opened, nil if it could, or there is none.
func (c *Copies) Refuses(id uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.damaged[id]
}

// Damage returns the groups whose copies here are damaged, and why.
func (c *Copies) Damage() map[uint64]error {
	c.mu.Lock()
	list := maps.Clone(c.damaged)
	c.mu.Unlock()
	for id, err := range c.Groups.Served() {
		if err != nil {
			list[id] = err
		}
	}
	return list
}

// Learn adds groups that are new. What Arrange has told is newer, and groups never go.
func (c *Copies) Learn(places map[uint64]Place) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := maps.Clone(c.Layout().places)
	for id, p := range places {
		if _, known := all[id]; !known {
			all[id] = p
		}
	}
	c.layout.Store(newLayout(all))
}

// Place is where a group is.
type Place struct {
	Members []uint64 // the nodes that are to hold it
	First   []uint64 // those it began with
	From    uint64   // the node that alone had it, until the members have everything; 0: they have
	Size    int      // how many members it is to have, as soon as there are as many nodes; 0: as many as is usual
	Era     uint64   // how often it has begun anew because most of its members were lost
	Kept    uint64   // the node with whose copy it did so; 0: it began with nothing, or never did
}

// Layout is where all groups are. It is not changed.
type Layout struct {
	IDs    []uint64 // in order
	places map[uint64]Place
}

func newLayout(places map[uint64]Place) *Layout {
	return &Layout{IDs: slices.Sorted(maps.Keys(places)), places: maps.Clone(places)}
}

// Of returns where a group is.
func (l *Layout) Of(id uint64) Place { return l.places[id] }

// Holds reports whether a node is to have a copy of a group.
func (l *Layout) Holds(id, node uint64) bool { return slices.Contains(l.places[id].Members, node) }

// begins is whom a group is opened with on a node: those it began with, or nobody if the node joins it.
func (l *Layout) begins(id, node uint64) []uint64 {
	if first := l.places[id].First; slices.Contains(first, node) {
		return first
	}
	return nil
}

// owes is begins for a group that is to leave a node, and may have no leader without it. One that the node was to begin alone has led if
// it has arrived elsewhere.
func (l *Layout) owes(id, node uint64) []uint64 {
	if of := l.places[id]; len(of.First) == 1 && of.From != node {
		return nil
	}
	return l.begins(id, node)
}

// OfSize returns the groups of a size. Those that do not say theirs have the usual one.
func (l *Layout) OfSize(size, usual int) []uint64 {
	return slices.DeleteFunc(slices.Clone(l.IDs), func(id uint64) bool {
		is := l.places[id].Size
		return is != size && (is != 0 || size != usual)
	})
}
