package topology

import (
	"slices"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/queue"
)

// Remembering returns what the exchange uses its hidden queue for.
func (x *Exchange) Remembering() matching.Memory { return x.kind.Memory }

// History returns the hidden queue of a recent-history exchange, and none for any other name.
func (c *Catalog) History(vhost, exchange string) []*Queue {
	if x := c.VHost(vhost).Exchange(CleanName(exchange)); x != nil && x.Remembering() == matching.Remembers {
		return []*Queue{x.Memory}
	}
	return nil
}

// Unbound reports whether the exchange has no outgoing bindings.
func (x *Exchange) Unbound() bool { return x.outgoing.Len() == 0 }

// addMemoryQueue creates the hidden queue of an exchange. Groups treat it like any other queue, but clients cannot address it.
func (b *builder) addMemoryQueue(v *VHost, x *Exchange) {
	record := x.Behind
	q := &Queue{Name: x.Name, VHost: x.VHost, Revision: x.Revision, incoming: noEdges, hidden: true}
	q.ID, q.Group, q.Durable, q.Type = record.ID, record.Group, x.stored(), "classic"
	q.Config = b.share(x.memoryConfig())
	q.Target = &matching.Target{Name: x.Name, Queue: q.ID, Group: q.Group, Local: true}
	x.Memory = q
	if x.kind.Memory == matching.Deduplicates {
		v.deduplicating = append(slices.Clip(v.deduplicating), x.Name)
	}
	b.byID[q.ID] = q
	b.change.Queues = append(b.change.Queues, QueueChange{After: q})
}

// memoryConfig returns the configuration of an exchange's hidden queue.
func (x *Exchange) memoryConfig() queue.Config {
	c := queue.DefaultConfig()
	c.Durable, c.RelayExchange = x.stored(), x.Name
	if x.kind.Memory == matching.Remembers {
		c.MaxLength, _ = matching.HistoryLength(x.Arguments) // checked when it was declared
		return c
	}
	c.Type, c.DeadLetter = queue.Relay, true // released messages leave like dead letters
	if x.kind.Memory == matching.Deduplicates {
		cache, _ := matching.ReadCache(x.Arguments)
		c.Dedup, c.DedupSize = true, cache.Size
		if cache.TTLMs > 0 {
			c.DedupTTLMs = min(cache.TTLMs, queue.TTLMax)
		}
	}
	return c
}

// forgetMemory drops the hidden queue of a deleted exchange.
func (b *builder) forgetMemory(v *VHost, x *Exchange) {
	if x.Memory == nil {
		return
	}
	if at := slices.Index(v.deduplicating, x.Name); at >= 0 {
		v.deduplicating = slices.Concat(v.deduplicating[:at], v.deduplicating[at+1:])
	}
	b.byID[x.Memory.ID] = nil
	b.change.Queues = append(b.change.Queues, QueueChange{Before: x.Memory})
}

// Hidden reports whether this is the hidden queue of an exchange, which clients cannot address.
func (q *Queue) Hidden() bool { return q.hidden }
