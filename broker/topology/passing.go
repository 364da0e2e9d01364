package topology

import (
	"cmp"
	"context"
	"slices"
)

// A deduplicating exchange confirms a message once its memory has it, and routes it a moment later. Whoever takes away a binding or an exchange
// behind it therefore lets the messages pass first that were confirmed until then.

// letPass waits for the confirmed messages that may still need an exchange, or a binding that begins at it.
func (e *Editor) letPass(ctx context.Context, vhost, exchange string) {
	if e.AwaitRouted == nil {
		return
	}
	for _, memory := range e.Catalog().VHost(vhost).Upstream(exchange) {
		e.AwaitRouted(ctx, memory)
	}
}

// Upstream gives the memories of the deduplicating exchanges whose messages may come to an exchange, its own included. One that feeds another
// stands before it. A nil VHost has none.
func (v *VHost) Upstream(exchange string) (memories []*Queue) {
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

// Downstream gives the names of an exchange and of all to which bindings and alternate exchanges make a way from it.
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
	for e := range x.Outgoing {
		if e.ToExchange {
			v.reach(e.Destination, reached)
		}
	}
	if x.Alternate != "" {
		v.reach(x.Alternate, reached)
	}
}
