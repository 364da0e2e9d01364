package topology

import (
	"cmp"
	"context"
	"slices"
)

// A deduplicating exchange confirms a message once its hidden queue has it, and routes it a moment later. Before a binding or exchange
// downstream of it is removed, the messages confirmed so far must therefore be routed.

// Passing returns the hidden queues whose messages may still need the binding to be removed: none if the binding does not exist.
func (c *Catalog) Passing(w BindingRequest) []*Queue {
	w.Source, w.Destination = CleanName(w.Source), CleanName(w.Destination)
	v := c.VHost(w.VHost)
	memories := v.upstream(w.Source)
	if len(memories) > 0 {
		if _, exists := v.Exchange(w.Source).outgoing.Get(w.edge().key); !exists {
			return nil
		}
	}
	return memories
}

// PassingExchange is Passing for an exchange to be deleted. With ifUnused it returns none for an exchange with bindings, which will not be deleted.
func (c *Catalog) PassingExchange(vhost, name string, ifUnused bool) []*Queue {
	v, name := c.VHost(vhost), CleanName(name)
	if x := v.Exchange(name); x == nil || ifUnused && !x.Unbound() {
		return nil
	}
	return v.upstream(name)
}

// WaitUntilRouted waits until the hidden queues have routed their current messages. That may take as long as their slowest consumer, so
// call it before Unbind and DeleteExchange on a goroutine that nothing else waits for. After an error the caller must not remove anything.
func (e *Editor) WaitUntilRouted(ctx context.Context, memories []*Queue) error {
	if e.AwaitRouted == nil {
		return nil
	}
	for _, memory := range memories {
		if err := e.AwaitRouted(ctx, memory); err != nil {
			return err
		}
	}
	return nil
}

// upstream returns the hidden queues of the deduplicating exchanges whose messages can reach an exchange, including its own. A queue
// precedes those that it feeds. A nil VHost has none.
func (v *VHost) upstream(exchange string) (memories []*Queue) {
	if v == nil || len(v.deduplicating) == 0 {
		return nil
	}
	reaches := map[string]int{}
	for _, name := range v.deduplicating {
		if reached := v.Downstream(name); reached[exchange] {
			reaches[name] = len(reached)
			memories = append(memories, v.Exchange(name).Memory)
		}
	}
	slices.SortFunc(memories, func(a, b *Queue) int { return cmp.Compare(reaches[b.Name], reaches[a.Name]) })
	return memories
}

// Downstream returns the names of an exchange and of all exchanges reachable from it through bindings and alternate exchanges.
func (v *VHost) Downstream(exchange string) map[string]bool {
	reached := map[string]bool{}
	v.reach(exchange, reached)
	return reached
}

func (v *VHost) reach(name string, reached map[string]bool) {
	x := v.Exchange(name)
	if x == nil || reached[name] {
		return
	}
	reached[name] = true
	it := x.outgoing.Iterator()
	for it.Seek(key(sectionBinding, v.Name, name, toExchange)); !it.Done(); { // these sort after the queue bindings, which may be very many
		_, e, _ := it.Next()
		v.reach(e.Destination, reached)
	}
	if x.Alternate != "" {
		v.reach(x.Alternate, reached)
	}
}
