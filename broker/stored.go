package broker

import (
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
)

// storedPause is the interval at which a node measures quota usage.
const storedPause = time.Second

// watchStored reports to the limits how much the queues led by this node store, as long as any quota exists.
func (b *Broker) watchStored() {
	quotas, turn := limits.Quotas{}, int64(-1)
	groups := map[uint64]limits.Led{}
	for next := time.Tick(storedPause); b.await(next); {
		if c := b.editor.Catalog(); c.Turn != turn {
			quotas, turn = limits.QuotasOf(c), c.Turn
			b.registry.Rates.Watch(c, &quotas)
		}
		if !quotas.None() {
			groups = b.countStored(&quotas, groups)
			own, led := splitStored(groups)
			b.registry.Rates.Store(own, led...)
		}
	}
}

// countStored queries the groups that this node leads. A group that does not answer in time keeps its previous numbers.
func (b *Broker) countStored(quotas *limits.Quotas, before map[uint64]limits.Led) map[uint64]limits.Led {
	list := b.groups.listLed()
	answers, now := make(chan limits.Led, len(list)), map[uint64]limits.Led{}
	asked := 0
	for _, g := range list {
		now[g.ID] = before[g.ID]
		if g.Ask(func(s *queue.Set) { answers <- b.storedBy(g, s, quotas) }) == nil {
			asked++
		}
	}
	for patience := time.After(storedPause); asked > 0; asked-- {
		select {
		case led := <-answers:
			now[led.Group] = led
		case <-patience:
			return now
		}
	}
	return now
}

// storedBy adds up what the queues of a group store. Kept is nil if this node does not lead the group.
func (b *Broker) storedBy(g *group.Group, s *queue.Set, quotas *limits.Quotas) limits.Led {
	if !g.Leading() {
		return limits.Led{Group: g.ID}
	}
	c, kept := b.editor.Catalog(), map[string]int64{}
	s.EachStored(func(id queue.ID, vhost string, messages, bytes int64) {
		user := ""
		if q := c.QueueByID(uint64(id)); q != nil {
			user = q.User
		}
		quotas.Count(kept, vhost, user, messages, bytes)
	})
	return limits.Led{Group: g.ID, Entry: s.Entry(), Kept: kept}
}

// splitStored adds up the groups that end with this node, and lists the others.
func splitStored(groups map[uint64]limits.Led) (own map[string]int64, led []limits.Led) {
	own = map[string]int64{}
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		if g := groups[id]; ownerOf(id) != 0 {
			for name, n := range g.Kept {
				own[name] += n
			}
		} else if g.Kept != nil {
			led = append(led, g)
		}
	}
	return own, led
}
