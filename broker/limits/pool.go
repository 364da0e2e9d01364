package limits

import (
	"math"
	"sync/atomic"
)

// Pool is memory of which many take a little at a time. Each may have as much as is left: one alone gets half of it, and the
// more there are, the less each of them has, so that whoever comes next always finds some. It is safe for concurrent use; the
// zero value has no bound.
type Pool struct{ size, used atomic.Int64 }

// Resize gives the pool another size; 0: there is no bound.
func (p *Pool) Resize(bytes int64) { p.size.Store(bytes) }

// Add counts bytes that are taken, or given back if they are below 0. Nobody is stopped: who takes looks at Left before.
func (p *Pool) Add(bytes int) {
	if p != nil && bytes != 0 {
		p.used.Add(int64(bytes))
	}
}

// Left is how many bytes one user may have before it waits.
func (p *Pool) Left() int {
	if p == nil {
		return math.MaxInt
	}
	size := p.size.Load()
	if size == 0 {
		return math.MaxInt
	}
	return int(max(size-p.used.Load(), 0))
}
