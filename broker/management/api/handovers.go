package api

import (
	"sync"
	"time"
)

// Handovers counts the requests whose answers hold the only copy of messages, so that a stop can wait for them. The zero value is ready for use.
type Handovers struct {
	open sync.WaitGroup

	mu     sync.Mutex // guards what follows
	closed bool
}

// BeginHandover makes a stop wait until Release. It fails if the stop has begun: the request must then leave the messages in their queue.
func (q *Request) BeginHandover() error {
	h := q.Handovers
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return Unavailable("the broker is stopping: the messages stay in their queue")
	}
	h.open.Add(1)
	q.handsOver = true
	q.sent.holds = nil // to cut the response off for the sake of others would lose the messages
	q.claims = append(q.claims, h.open.Done)
	return nil
}

// HandsOver reports whether a handover has begun. Nothing may then delay the answer, or replace it with an error.
func (q *Request) HandsOver() bool { return q.handsOver }

// Close refuses further handovers, and waits for the open ones for at most the given time.
func (h *Handovers) Close(most time.Duration) {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		h.open.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(most):
	}
}
