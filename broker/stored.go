package broker

import (
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
)

// storedPause is how often a node looks how much is kept of what has a quota.
const storedPause = time.Second

// watchStored tells the limits what the queues keep that are led here, as long as anybody has a quota.
func (b *Broker) watchStored() {
	quotas, turn := limits.Quotas{}, int64(-1)
	groups := map[uint64]map[string]int64{}
	for next := time.Tick(storedPause); b.await(next); {
		if c := b.editor.Catalog(); c.Turn != turn {
			quotas, turn = limits.QuotasOf(c), c.Turn
			b.registry.Rates.Watch(c, &quotas)
		}
		if !quotas.None() {
			groups = b.countStored(&quotas, groups)
			b.registry.Rates.Store(sum(groups))
		}
	}
}

// countStored asks the groups that are led here. One that is busy counts as it did before.
func (b *Broker) countStored(quotas *limits.Quotas, before map[uint64]map[string]int64) map[uint64]map[string]int64 {
	type answer struct {
		group uint64
		kept  map[string]int64
	}
	list := b.groups.list()
	answers, now := make(chan answer, len(list)), map[uint64]map[string]int64{}
	asked := 0
	for _, g := range list {
		now[g.ID] = before[g.ID]
		if g.Ask(func(s *queue.Set) { answers <- answer{g.ID, b.storedBy(g, s, quotas)} }) == nil {
			asked++
		}
	}
	for patience := time.After(storedPause); asked > 0; asked-- {
		select {
		case a := <-answers:
			now[a.group] = a.kept
		case <-patience:
			return now
		}
	}
	return now
}

// storedBy adds up what the queues of a group keep.
func (b *Broker) storedBy(g *group.Group, s *queue.Set, quotas *limits.Quotas) map[string]int64 {
	kept := map[string]int64{}
	if !g.Leading() {
		return kept
	}
	c := b.editor.Catalog()
	s.EachStored(func(id queue.ID, vhost string, messages, bytes int64) {
		user := ""
		if q := c.QueueByID(uint64(id)); q != nil {
			user = q.User
		}
		quotas.Count(kept, vhost, user, messages, bytes)
	})
	return kept
}

func sum(groups map[uint64]map[string]int64) map[string]int64 {
	all := map[string]int64{}
	for _, kept := range groups {
		for name, n := range kept {
			all[name] += n
		}
	}
	return all
}
