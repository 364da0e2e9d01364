// Package limits implements a node's resource alarms, memory budgets, rate limits and quotas. When memory or disk run low, publishers are
// blocked until there is space again; consumers and acks continue.
//  1. A Monitor checks memory and disk once a second and raises or clears an alarm.
//  2. A session that is about to accept a message checks Alarms.Active, and if so waits for Alarms.Cleared.
package limits

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Kind is the resource that an alarm is about.
type Kind uint8

// Kinds of alarms.
const (
	Memory Kind = iota
	Disk
	kinds
)

// String returns the name used in reasons and in the API.
func (k Kind) String() string { return [...]string{"memory", "disk"}[k] }

// kindSet is a bit set of alarms.
type kindSet byte

func (s kindSet) has(k Kind) bool { return s&(1<<k) != 0 }

func (s kindSet) list() []Kind {
	return slices.DeleteFunc([]Kind{Memory, Disk}, func(k Kind) bool { return !s.has(k) })
}

// Alarms is the set of raised alarms. It is safe for concurrent use; the zero value has none.
type Alarms struct {
	// Changed, if not nil, is called for every alarm that is raised or cleared. It must not block.
	Changed func(k Kind, raised bool)

	active atomic.Bool

	mu      sync.Mutex
	raised  kindSet
	others  map[uint64]kindSet     // alarms of other nodes
	lives   func(node uint64) bool // the nodes whose alarms apply; nil: all
	cleared chan struct{}          // closed when the last alarm is cleared
}

// Active reports whether any alarm is raised, here or on another node.
func (a *Alarms) Active() bool { return a.active.Load() }

// Raised reports whether an alarm is raised on this node.
func (a *Alarms) Raised(k Kind) bool { return kindSet(a.Bits()).has(k) }

// Here returns the alarms that are raised on this node.
func (a *Alarms) Here() []Kind { return kindSet(a.Bits()).list() }

// Set raises or clears an alarm, and reports whether that changed anything.
func (a *Alarms) Set(k Kind, on bool) (changed bool) {
	changed = a.set(k, on)
	if changed && a.Changed != nil {
		a.Changed(k, on)
	}
	return changed
}

func (a *Alarms) set(k Kind, on bool) (changed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.raised.has(k) == on {
		return false
	}
	a.raised ^= 1 << k
	a.updateActive()
	return true
}

// updateActive publishes whether an alarm is raised on any node. The lock is held.
func (a *Alarms) updateActive() {
	any := a.low() != 0
	switch {
	case any && a.cleared == nil:
		a.cleared = make(chan struct{})
	case !any && a.cleared != nil:
		close(a.cleared)
		a.cleared = nil
	}
	a.active.Store(any)
}

// low returns the alarms raised on any node. The lock is held.
func (a *Alarms) low() kindSet {
	low := a.raised
	for _, other := range a.living() {
		low |= other
	}
	return low
}

// living returns the alarms of the other live nodes. The lock is held.
func (a *Alarms) living() map[uint64]kindSet {
	others := maps.Clone(a.others)
	maps.DeleteFunc(others, func(node uint64, _ kindSet) bool { return !a.holds(node) })
	return others
}

func (a *Alarms) holds(node uint64) bool { return a.lives == nil || a.lives(node) }

// Bits returns this node's alarms as the bit set that is sent to other nodes.
func (a *Alarms) Bits() byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return byte(a.raised)
}

// Other records the Bits of another node. As in RabbitMQ, its alarms block publishers on this node too.
func (a *Alarms) Other(node uint64, bits byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.others == nil {
		a.others = map[uint64]kindSet{}
	}
	a.others[node] = kindSet(bits) & (1<<kinds - 1) // a newer node may know more kinds
	a.updateActive()
}

// Keep drops the alarms of nodes that have died since the last call. Alarms that a node sends while it counts as dead apply once it is
// alive again, because it sends them only once, when it reconnects. lives is retained, and must not block.
func (a *Alarms) Keep(lives func(node uint64) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.others, func(node uint64, _ kindSet) bool { return a.holds(node) && !lives(node) })
	a.lives = lives
	a.updateActive()
}

// Others calls f with every alarm of another node.
func (a *Alarms) Others(f func(node uint64, k Kind)) {
	a.mu.Lock()
	others := a.living()
	a.mu.Unlock()
	for _, node := range slices.Sorted(maps.Keys(others)) {
		for _, k := range others[node].list() {
			f(node, k)
		}
	}
}

// Cleared returns a channel that is closed once no alarm is raised, and the reason in RabbitMQ's wording. The channel is nil if no alarm is raised.
func (a *Alarms) Cleared() (cleared <-chan struct{}, reason string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.cleared == nil {
		return nil, ""
	}
	var words []string
	for _, k := range a.low().list() {
		words = append(words, k.String())
	}
	return a.cleared, "low on " + strings.Join(words, " & ")
}
