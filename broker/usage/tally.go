package usage

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/broker/queue"
)

// Tally counts what only this node knows: connections, requests, and messages that reach no durable queue. It is safe for concurrent use. A
// nil Tally counts nothing.
type Tally struct {
	// Ready reports whether groups can count.
	Ready func() bool
	// SpanMax is the most time that a connection is charged between two calls; 0: unlimited.
	SpanMax time.Duration

	mu       sync.Mutex // guards what follows
	accounts map[queue.Account]*tallied
}

// tallied is what an account has used since the last Take.
type tallied struct {
	queue.Usage
	connections int64
	connected   time.Duration // of all connections; not rounded, since they may come and go more often than once a millisecond
	since       time.Time     // connected is counted up to here
}

// Counts reports whether anything is counted at the moment.
func (t *Tally) Counts() bool { return t != nil && t.Ready() }

// Connect records a change in the number of an account's connections.
func (t *Tally) Connect(a queue.Account, more int64, now time.Time) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	of := t.of(a)
	of.advance(now, t.SpanMax)
	of.connections += more
}

// Add adds what an account has used.
func (t *Tally) Add(a queue.Account, used *queue.Usage) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.of(a).Add(used)
}

// of finds or creates an account. The caller holds mu.
func (t *Tally) of(a queue.Account) *tallied {
	of := t.accounts[a]
	if of == nil {
		if t.accounts == nil {
			t.accounts = map[queue.Account]*tallied{}
		}
		of = &tallied{}
		t.accounts[a] = of
	}
	return of
}

// advance counts the time for which connections were open.
func (of *tallied) advance(now time.Time, spanMax time.Duration) {
	if span := now.Sub(of.since); of.connections > 0 {
		of.connected += time.Duration(of.connections) * min(span, cmp.Or(spanMax, span))
	}
	of.since = now
}

// Take returns and resets the counts, sorted by vhost and user.
func (t *Tally) Take(now time.Time) (list []queue.AccountUsage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for a, of := range t.accounts {
		of.advance(now, t.SpanMax)
		of.ConnectionMs, of.connected = of.ConnectionMs+of.connected.Milliseconds(), 0
		if of.Usage != (queue.Usage{}) {
			list = append(list, queue.AccountUsage{Account: a, Usage: of.Usage})
			of.Usage = queue.Usage{}
		}
		if of.connections == 0 {
			delete(t.accounts, a)
		}
	}
	slices.SortFunc(list, queue.ByAccount)
	return list
}
