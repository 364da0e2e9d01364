package topology

import (
	"cmp"
	"context"
	"slices"
)

// A deduplicating exchange confirms a message once its memory has it, and routes it a moment later. Whoever takes away a binding or an exchange
// behind it therefore lets the messages pass first that were confirmed until then.

// Passing returns the memories whose messages may still need the binding that is to be removed: none if it is not there.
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

// PassingExchange is Passing for an exchange that is to be deleted. One that has to be unused stays if it has bindings.
func (c *Catalog) PassingExchange(vhost, name string, ifUnused bool) []*Queue {
	v, name := c.VHost(vhost), CleanName(name)
	if x := v.Exchange(name); x == nil || ifUnused && !x.Unbound() {
		return nil
	}
	return v.upstream(name)
}

// LetPass waits until memories have routed what they hold. That may take as long as their slowest consumer: it comes before Unbind and
// DeleteExchange, on a goroutine that nothing else waits for. After an error nothing is to be removed.
func (e *Editor) LetPass(ctx context.Context, memories []*Queue) error {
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

// upstream returns the memories of the deduplicating exchanges whose messages may come to an exchange, its own included. One that feeds another
// stands before it. A nil VHost has none.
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

// Downstream returns the names of an exchange and of all to which bindings and alternate exchanges make a way from it.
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
	for it.Seek(key(sectionBinding, v.Name, name, toExchange)); !it.Done(); { // these stand behind the bindings of queues, which may be very many
		_, e, _ := it.Next()
		v.reach(e.Destination, reached)
	}
	if x.Alternate != "" {
		v.reach(x.Alternate, reached)
	}
}
