package limits

import (
	"slices"
	"sync"
)

// Budget is a memory limit for a few large claims. Callers that find too little left wait, and are served in FIFO order. It is safe for
// concurrent use; the zero value is unbounded.
type Budget struct {
	mu      sync.Mutex
	size    int64 // 0: no bound
	taken   int64
	waiting []*claim
	missed  uint64
}

// claim is a waiting request for memory.
type claim struct {
	bytes int64
	ready chan struct{}
}

// Resize sets the size of the budget; 0: unbounded.
func (b *Budget) Resize(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = bytes
	b.serve()
}

// fits reports whether this many more bytes may be taken. A claim on an empty budget always fits.
func (b *Budget) fits(bytes int64) bool {
	return b.size == 0 || b.taken == 0 || b.taken+bytes <= b.size
}

// Try takes bytes if they are available and no claim is waiting.
func (b *Budget) Try(bytes int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) > 0 || !b.fits(bytes) {
		return false
	}
	b.taken += bytes
	return true
}

// Overdraw takes bytes beyond the budget, for a caller that must not wait because it holds memory that others wait for. The total overdraft
// is at most half of the budget.
func (b *Budget) Overdraw(bytes int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size > 0 && b.taken+bytes > b.size+b.size/2 {
		return false
	}
	b.taken += bytes
	return true
}

// Wait takes bytes as soon as they are available. If stop is closed first, it takes nothing and returns false.
func (b *Budget) Wait(bytes int64, stop <-chan struct{}) bool {
	c := &claim{bytes: bytes, ready: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, c)
	b.serve()
	b.mu.Unlock()
	select {
	case <-c.ready:
		return true
	case <-stop:
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if at := slices.Index(b.waiting, c); at >= 0 {
		b.waiting = slices.Delete(b.waiting, at, at+1)
		b.missed++
	} else { // the claim was granted at the same moment
		b.taken -= bytes
	}
	b.serve()
	return false
}

// Return releases bytes.
func (b *Budget) Return(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.taken -= bytes
	b.serve()
}

// Wanted reports whether any claim is waiting.
func (b *Budget) Wanted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting) > 0
}

// Missed returns how many claims have given up waiting.
func (b *Budget) Missed() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.missed
}

// serve grants waiting claims in order, as long as they fit. The lock is held.
func (b *Budget) serve() {
	for len(b.waiting) > 0 && b.fits(b.waiting[0].bytes) {
		b.taken += b.waiting[0].bytes
		close(b.waiting[0].ready)
		b.waiting = b.waiting[1:]
	}
}
