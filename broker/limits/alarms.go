// Package limits owns the alarms of a node: when memory or disk run low, publishers are held back until there is room
// again; consumers and acknowledgements go on.
//
//  1. A Monitor looks at memory and disk once a second and raises or clears an alarm.
//  2. A session that is about to take a message asks Alarms.Active, and if so waits for Alarms.Cleared.
package limits

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Kind is what runs low.
type Kind uint8

// Kinds of alarms.
const (
	Memory Kind = iota
	Disk
	kinds
)

// String is the word in reasons and in the API.
func (k Kind) String() string { return [...]string{"memory", "disk"}[k] }

// kindSet is alarms, a bit for each kind.
type kindSet byte

func (s kindSet) has(k Kind) bool { return s&(1<<k) != 0 }

func (s kindSet) list() []Kind {
	return slices.DeleteFunc([]Kind{Memory, Disk}, func(k Kind) bool { return !s.has(k) })
}

// Alarms is the alarms that are raised. It is safe for concurrent use; the zero value has none.
type Alarms struct {
	// Changed is told of every alarm that is raised or cleared; nil if nobody wants to know. It must not wait.
	Changed func(k Kind, raised bool)

	active atomic.Bool

	mu      sync.Mutex
	raised  kindSet
	others  map[uint64]kindSet     // alarms of other nodes
	lives   func(node uint64) bool // whose alarms hold; nil: everybody's
	cleared chan struct{}          // closed when the last alarm is cleared
}

// Active reports whether any alarm is raised, here or on another node.
func (a *Alarms) Active() bool { return a.active.Load() }

// Raised reports whether one alarm is raised here.
func (a *Alarms) Raised(k Kind) bool { return kindSet(a.Bits()).has(k) }

// Here returns the alarms that are raised here.
func (a *Alarms) Here() []Kind { return kindSet(a.Bits()).list() }

// Set raises or clears an alarm, and tells whether that changed anything.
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
	a.judge()
	return true
}

// judge makes known whether an alarm is raised anywhere. The lock is held.
func (a *Alarms) judge() {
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

// low is what runs low on any node. The lock is held.
func (a *Alarms) low() kindSet {
	low := a.raised
	for _, other := range a.living() {
		low |= other
	}
	return low
}

// living returns the alarms of the other nodes that live. The lock is held.
func (a *Alarms) living() map[uint64]kindSet {
	others := maps.Clone(a.others)
	maps.DeleteFunc(others, func(node uint64, _ kindSet) bool { return !a.holds(node) })
	return others
}

func (a *Alarms) holds(node uint64) bool { return a.lives == nil || a.lives(node) }

// Bits are the alarms that are raised here, a bit for each: what other nodes are told.
func (a *Alarms) Bits() byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	return byte(a.raised)
}

// Other takes the Bits of another node: they hold publishers back here too, as RabbitMQ has it.
func (a *Alarms) Other(node uint64, bits byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.others == nil {
		a.others = map[uint64]kindSet{}
	}
	a.others[node] = kindSet(bits) & (1<<kinds - 1) // a newer node may know more kinds
	a.judge()
}

// Keep forgets the alarms of nodes that have gone since the last time. What a node tells while it is gone holds once it lives again: it
// tells that only once, as soon as it is reached. lives is kept, and must not wait.
func (a *Alarms) Keep(lives func(node uint64) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.others, func(node uint64, _ kindSet) bool { return a.holds(node) && !lives(node) })
	a.lives = lives
	a.judge()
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

// Cleared returns a channel that is closed once no alarm is raised, and the reason in RabbitMQ's words; nil if none is.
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
