package peers

import (
	"context"
	"slices"
	"time"
)

const (
	clocksAsked = 5                      // nodes whose clocks are compared
	clockTime   = 500 * time.Millisecond // a later answer is too imprecise
	clockSpread = 1000                   // milliseconds by which clocks may differ and still agree
)

// TellClock returns the Answerer for Clock.
func TellClock(systemClock func() int64) Answerer {
	return Answerer{Answer: func(_ Request, done func([]byte, bool)) { done(AppendNumbers(nil, uint64(systemClock())), true) }}
}

// ClockOffset returns by how many milliseconds the system clocks of the cluster are ahead of clock. It asks the live nodes with the lowest
// ids, so that all nodes get the same result. It fails unless most of them agree.
func (b *Brokers) ClockOffset(ctx context.Context, clock func() int64) (ms int64, ok bool) {
	nodes := append(b.Nodes(), b.Node)
	slices.Sort(nodes)
	nodes = nodes[:min(len(nodes), clocksAsked)]
	var offsets []int64
	for _, node := range nodes {
		if offset, ok := b.clockOffsetOf(ctx, node, clock); ok {
			offsets = append(offsets, offset)
		}
	}
	slices.Sort(offsets)
	for first, last := 0, len(nodes)/2; last < len(offsets); first, last = first+1, last+1 {
		if offsets[last]-offsets[first] < clockSpread {
			return offsets[first], true
		}
	}
	return 0, false
}

func (b *Brokers) clockOffsetOf(ctx context.Context, node uint64, clock func() int64) (ms int64, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, clockTime)
	defer cancel()
	began := clock()
	said, err := b.Ask(ctx, node, Request{Kind: Clock})
	ended, r := clock(), Reader{Data: said}
	ms = int64(r.Number()) - (began+ended)/2
	return ms, err == nil && !r.Bad && ended-began <= clockTime.Milliseconds() // this node may have been frozen meanwhile
}
