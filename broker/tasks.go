package broker

import "sync"

// tasks counts goroutines. Unlike with a sync.WaitGroup, one may start while somebody waits for the last: a program may call its broker
// during Close. The zero value is ready for use.
type tasks struct {
	mu      sync.Mutex // guards what follows
	running int
	idle    chan struct{} // closed when none is running; nil if nobody waits
}

// Go runs f in a goroutine.
func (t *tasks) Go(f func()) {
	t.add(1)
	go func() {
		defer t.add(-1)
		f()
	}()
}

func (t *tasks) add(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.running += n; t.running == 0 && t.idle != nil {
		close(t.idle)
		t.idle = nil
	}
}

// Idle returns a channel that is closed once no goroutine is running.
func (t *tasks) Idle() <-chan struct{} {
	defer t.add(0)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.idle == nil {
		t.idle = make(chan struct{})
	}
	return t.idle
}
