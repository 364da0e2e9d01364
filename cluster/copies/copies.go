// Package copies owns a node's copies of groups: it opens those that the node is to hold, replaces damaged ones, moves them into a new era,
// and drops those of groups that the node has left. The broker owns a group's behaviour, and the log owns its stored data.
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

// Groups serves the groups that have a copy here. The broker implements it.
type Groups interface {
	// Open starts to serve a group from its copy here. A new copy begins with these members; with none, it is sent by the other members.
	Open(id uint64, members []uint64) error
	// Close stops serving a group. Its stored data stays.
	Close(id uint64) error
	// Served returns the groups being served, each with its damage; nil if it has none.
	Served() map[uint64]error
	// Renewed notifies the sessions that a group has started a new era.
	Renewed(id uint64)
	// Release asks the leader of a group to release the copy here. term is the newest term that the copy knows, and closed means that it is
	// not being served.
	Release(id, term uint64, closed bool, done func(free bool))
}

// Member is this node as a member of its cluster. Its methods do not block.
type Member interface {
	// Has reports whether a copy of a group is stored here. An unreadable copy counts as present.
	Has(id uint64) bool
	// Left reports whether a group's own log shows that this node was removed, or showed that when it was closed.
	Left(id uint64) bool
	// Era returns the era of a group that is open here. Advance moves the stored copy of a closed group into an era: see raftlog.Host.Advance.
	Era(id uint64) uint64
	Advance(id, era uint64, keep bool, first []uint64) (advanced bool, err error)
	// StoredEra returns the era of a stored copy, open or not.
	StoredEra(id uint64) uint64
	// Drop removes the stored data of a closed group.
	Drop(id uint64) error
	// Term returns the newest term of a group that this node knows.
	Term(id uint64) (uint64, error)
	// Search scans the stored data of groups for damage, then calls done. Damaged copies then reject proposals.
	Search(ids []uint64, done func())
	// Stuck returns damage that cannot be removed from the disk, or nil. Anew is called when this node has given up all its groups because
	// of such damage: the node is to start again, empty.
	Stuck() error
	Anew(why error)
	// Look schedules a call of Copies.Arrange.
	Look()
	// Spare makes this node give up all leadership, and moves groups that only it holds to other nodes.
	Spare()
}

// Copies is a node's copies of groups. Calls of Arrange must not be concurrent; everything else may be called at any time.
type Copies struct {
	Node   uint64
	Member Member // nil: the node is alone
	Groups Groups
	Logger zerolog.Logger

	layout  atomic.Pointer[Layout]
	reading atomic.Int32          // scans for damage in progress
	stuck   atomic.Pointer[error] // healing.permanent, for other goroutines

	mu      sync.Mutex // guards what follows, and changes of layout
	damaged map[uint64]error
	asked   map[uint64]*releaseRequest // release requests for copies that are being given up

	seen map[uint64]uint64 // the era in which checkLeaving last saw each group. owner: Arrange
	healing
}

// New returns the Copies of a node, with this initial layout.
func New(node uint64, member Member, places map[uint64]Place) *Copies {
	c := &Copies{Node: node, Member: member, damaged: map[uint64]error{}, asked: map[uint64]*releaseRequest{}, seen: map[uint64]uint64{}, healing: newHealing()}
	c.layout.Store(newLayout(places))
	for id, p := range places { // no session has known an earlier era
		c.eras[id] = p.Era
	}
	return c
}

// Layout returns the current layout.
func (c *Copies) Layout() *Layout { return c.layout.Load() }

// Begin opens all groups that are to have a copy here, and those that are moving away and still need this node.
func (c *Copies) Begin() error {
	l := c.Layout()
	for _, id := range l.IDs {
		if c.inReserve(id, l) {
			continue
		}
		if err := c.checkLeaving(id, l); err != nil {
			return err
		}
		if !l.Holds(id, c.Node) {
			continue
		}
		if err := c.open(id, l.initialMembers(id, c.Node)); err != nil {
			return err
		}
	}
	return nil
}

// checkLeaving checks, once in each era of a group, whether the group is moving to other nodes and still needs this one.
func (c *Copies) checkLeaving(id uint64, l *Layout) error {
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

// openLeaving opens the copy of a group that is to leave this node, or bootstraps one that the node has yet to begin. Until the group's own
// log removes the node, its vote may be needed, and it may hold the only copy of messages.
func (c *Copies) openLeaving(id uint64, l *Layout) error {
	first := l.leavingMembers(id, c.Node)
	if first == nil && !c.Member.Has(id) {
		return nil
	}
	_, err := c.enterEra(id)
	switch {
	case err != nil:
	case c.Member.Has(id): // otherwise enterEra has dropped it
		err = c.Groups.Open(id, nil)
	case first != nil && c.neverHad(id):
		err = c.Groups.Open(id, first)
	}
	if errors.Is(err, oplog.ErrDamaged) { // not recorded, since the copy would not be replaced
		c.Logger.Error().Err(err).Uint64("group", id).Msg("the copy of a group that is to leave this node stays closed; warren store export writes what can be read")
		return nil
	}
	return err
}

// neverHad reports whether this node never had a copy of a group that it does not have at present. A dropped copy leaves its term behind.
func (c *Copies) neverHad(id uint64) bool {
	term, err := c.Member.Term(id)
	return err == nil && term == 0
}

// Arrange sets the current layout. It opens the groups that are to have a copy here and have none, and drops those that this node has left.
// A group that fails holds up no other: even after an error, no session or open copy is in a past era.
func (c *Copies) Arrange(places map[uint64]Place) (err error) {
	l := newLayout(places)
	c.mu.Lock()
	c.layout.Store(l)
	c.mu.Unlock()
	c.endEras(l)
	for _, id := range l.IDs {
		err = errors.Join(err, c.arrange(id, l))
	}
	c.search()
	if err == nil { // otherwise a copy that is not open may be needed
		c.giveUp(l)
	}
	return errors.Join(err, c.dropLeft(l))
}

// arrange takes the next step for one group.
func (c *Copies) arrange(id uint64, l *Layout) error {
	c.advance(id, l)
	if c.inReserve(id, l) {
		return nil
	}
	if err := c.heal(id, l); err != nil {
		return err
	}
	if err := c.checkLeaving(id, l); err != nil {
		return err
	}
	if !l.Holds(id, c.Node) || c.serves(id) || c.Refuses(id) != nil || c.given[id] {
		return nil
	}
	return c.open(id, l.initialMembers(id, c.Node))
}

func (c *Copies) dropLeft(l *Layout) (err error) {
	for id := range c.Groups.Served() {
		if !l.Holds(id, c.Node) && c.Member.Left(id) {
			err = errors.Join(err, c.leave(id, l))
		}
	}
	return err
}

// leave closes a copy and drops it, unless the node was added again meanwhile: the leader may know a newer layout.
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

// open starts to serve a group from its copy. Damage is recorded, not returned.
func (c *Copies) open(id uint64, members []uint64) error {
	_, err := c.enterEra(id)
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

// note records why a copy cannot be opened; nil clears the record.
func (c *Copies) note(id uint64, damage error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.damaged[id] = damage; damage == nil {
		delete(c.damaged, id)
	}
}

// Refuses returns why the copy of a group could not be opened; nil if it could, or there is none.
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

// Learn adds new groups to the layout. Known groups stay as they are, since the layout from Arrange is newer, and groups are never deleted.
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

// Place is the placement of a group.
type Place struct {
	Members []uint64 // the nodes that are to hold it
	First   []uint64 // its initial members
	From    uint64   // the node that held the only copy, until the members have caught up; then 0
	Former  []uint64 // the nodes that are to leave it, and may still vote
	Size    int      // target number of members, once there are enough nodes; 0: the default
	Era     uint64   // rises when it is restarted because most of its members were lost
	Kept    uint64   // the node whose copy began this era; 0: it began empty, or this is the first era
	Reserve uint64   // the node that keeps its copy of an earlier era for now, closed; 0: none
}

// Layout is the placement of all groups. It is immutable.
type Layout struct {
	IDs    []uint64 // in order
	places map[uint64]Place
}

func newLayout(places map[uint64]Place) *Layout {
	return &Layout{IDs: slices.Sorted(maps.Keys(places)), places: maps.Clone(places)}
}

// Of returns the placement of a group.
func (l *Layout) Of(id uint64) Place { return l.places[id] }

// Holds reports whether a node is to have a copy of a group.
func (l *Layout) Holds(id, node uint64) bool { return slices.Contains(l.places[id].Members, node) }

// replaceable reports whether a group may be able to release its copy on a node: two others remain, or it is the target of a move.
func (l *Layout) replaceable(id, node uint64) bool {
	of := l.places[id]
	return len(of.Members) >= 3 || of.From != 0 && of.From != node
}

// initialMembers returns the members to open a group with on a node: its initial members, or nil if the node joins it.
func (l *Layout) initialMembers(id, node uint64) []uint64 {
	if first := l.places[id].First; slices.Contains(first, node) {
		return first
	}
	return nil
}

// leavingMembers is initialMembers for a group that is to leave a node, and may be unable to elect a leader without it. It returns nil for
// a group that the node was to begin alone and that has arrived elsewhere: that group has already had a leader.
func (l *Layout) leavingMembers(id, node uint64) []uint64 {
	if of := l.places[id]; len(of.First) == 1 && of.From != node {
		return nil
	}
	return l.initialMembers(id, node)
}

// OfSize returns the groups of a size. Groups without a Size have the size usual.
func (l *Layout) OfSize(size, usual int) []uint64 {
	return slices.DeleteFunc(slices.Clone(l.IDs), func(id uint64) bool {
		is := l.places[id].Size
		return is != size && (is != 0 || size != usual)
	})
}
