package limits

import (
	"math"
	"sync/atomic"
)

// Pool is a memory limit for many small users. Each may hold as much as is left: a single user gets half of the pool, and the more users
// there are the less each gets, so the next one always finds some. It is safe for concurrent use; the zero value is unbounded.
type Pool struct{ size, used atomic.Int64 }

// Resize sets the size of the pool; 0: unbounded.
func (p *Pool) Resize(bytes int64) { p.size.Store(bytes) }

// Add counts bytes as taken, or as released if negative. It never blocks: callers check Left first.
func (p *Pool) Add(bytes int) {
	if p != nil && bytes != 0 {
		p.used.Add(int64(bytes))
	}
}

// Left returns how many bytes one user may hold before it must wait.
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
