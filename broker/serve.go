package broker

import (
	"maps"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/store/format"
)

// The broker serves the groups of which copies.Copies has a copy on this node.
var _ copies.Groups = (*groups)(nil)

// Open implements copies.Groups.
func (g *groups) Open(id uint64, members []uint64) error {
	host, hooks := g.start.durable, g.start.hooks
	if id >= transientBase {
		host, hooks.CaughtUp = g.start.direct, nil // a transient group has had no earlier leader
	} else if g.copies.Member != nil {
		hooks.Era = g.copies.Member.StoredEra(id)
	}
	hooks.Opened = g.list
	_, err := group.Open(id, host, members, g.start.inboxes, hooks, g.start.logger)
	return err
}

// list adds a group to those that are open.
func (g *groups) list(opened *group.Group) {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := maps.Clone(*g.open.Load())
	all[opened.ID] = opened
	g.open.Store(&all)
}

// Close implements copies.Groups.
func (g *groups) Close(id uint64) error {
	g.mu.Lock()
	all := maps.Clone(*g.open.Load())
	opened := all[id]
	delete(all, id)
	g.open.Store(&all)
	g.mu.Unlock()
	err := opened.Close()
	if g.links.Leading(id) { // a closed group does not report the end of its leadership
		g.links.Leads(opened, false)
	}
	return err
}

// Served implements copies.Groups.
func (g *groups) Served() map[uint64]error {
	list := map[uint64]error{}
	for id, opened := range *g.open.Load() {
		if id < transientBase {
			list[id] = opened.Damage()
		}
	}
	return list
}

// Renewed implements copies.Groups.
func (g *groups) Renewed(id uint64) { g.links.Renewed(id) }

// Release implements copies.Groups.
func (g *groups) Release(id, term uint64, closed bool, done func(free bool)) {
	var era uint64
	if g.links.Upgrade.Format() >= format.V3 {
		era = max(g.copies.Layout().Of(id).Era, g.copies.Member.StoredEra(id)) // damage may hide the one, and a restored etcd lack the other
	}
	g.links.AskLeader(releaseRequest(id, g.node, era, term, closed), func(said []byte, err error) { done(err == nil && len(said) == 1 && said[0] == 1) })
}
