package session

import "sync"

// latch calls a function once an operation is done, whether done or then is called first. The zero value is ready to use.
type latch struct {
	mu   sync.Mutex
	is   bool
	next func()
}

// done marks the operation as done. After an error the latch never fires.
func (p *latch) done(err error) {
	if err != nil {
		return
	}
	p.mu.Lock()
	next := p.next
	p.is, p.next = true, nil
	p.mu.Unlock()
	if next != nil {
		next()
	}
}

// then sets the function to call once the operation is done.
func (p *latch) then(next func()) {
	p.mu.Lock()
	if !p.is {
		p.next = next
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	next()
}
