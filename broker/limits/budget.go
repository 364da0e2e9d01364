package limits

import (
	"slices"
	"sync"
)

// Budget is memory of which some take much at a time. Who finds too little left waits, and is served in the order of coming.
// It is safe for concurrent use; the zero value has no bound.
type Budget struct {
	mu      sync.Mutex
	size    int64 // 0: no bound
	taken   int64
	waiting []*claim
}

// claim is somebody who waits.
type claim struct {
	bytes int64
	ready chan struct{}
}

// Resize gives the budget another size; 0: there is no bound.
func (b *Budget) Resize(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = bytes
	b.serve()
}

// fits reports whether so much more may be taken. Whoever is alone gets what it wants.
func (b *Budget) fits(bytes int64) bool {
	return b.size == 0 || b.taken == 0 || b.taken+bytes <= b.size
}

// Try takes bytes if they are there, and nobody waits for others.
func (b *Budget) Try(bytes int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) > 0 || !b.fits(bytes) {
		return false
	}
	b.taken += bytes
	return true
}

// Overdraw takes bytes that are not there, for somebody who cannot wait: it holds what others wait for. All that is overdrawn
// together is half of the budget at most.
func (b *Budget) Overdraw(bytes int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.size > 0 && b.taken+bytes > b.size+b.size/2 {
		return false
	}
	b.taken += bytes
	return true
}

// Wait takes bytes as soon as they are there. It gives false, and has taken nothing, if stop is closed before.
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
	} else { // it came at the same moment
		b.taken -= bytes
	}
	b.serve()
	return false
}

// Return gives bytes back.
func (b *Budget) Return(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.taken -= bytes
	b.serve()
}

// Wanted reports whether somebody waits.
func (b *Budget) Wanted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting) > 0
}

// serve gives those who wait what they want, in order, as long as it is there. The lock is held.
func (b *Budget) serve() {
	for len(b.waiting) > 0 && b.fits(b.waiting[0].bytes) {
		b.taken += b.waiting[0].bytes
		close(b.waiting[0].ready)
		b.waiting = b.waiting[1:]
	}
}
