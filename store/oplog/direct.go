package oplog

import (
	"context"
	"runtime/pprof"
	"strconv"
	"sync"

	"github.com/warrenmq/warren/store/meter"
)

// Direct is the log of queues that need not outlive their node. Each batch becomes an entry and is applied immediately. Its bytes stay in
// memory only while they are live.
type Direct struct {
	machine Machine
	clock   func() int64
	taken   *meter.Meter

	mu      sync.Mutex
	waiting []Batch
	calls   []call
	closed  bool

	wake chan struct{} // capacity 1: a wake-up is never lost and never queued twice
	done chan struct{}

	// owner: run
	kept retained
	last int64 // time of the last entry
}

// call is a function that waits for the machine's goroutine.
type call struct {
	f     func()
	after int // how many of the waiting batches precede it
}

// DirectHost opens Direct logs.
type DirectHost struct {
	// Clock returns milliseconds since the epoch.
	Clock func() int64
	// Taken counts the bytes that are proposed. It may be nil.
	Taken *meter.Meter
}

// Open starts the log of a group. Its only member is this node, which leads.
func (h DirectHost) Open(group uint64, _ []uint64, m Machine) (Log, error) {
	d := &Direct{
		machine: m,
		clock:   h.Clock,
		taken:   h.Taken,
		wake:    make(chan struct{}, 1),
		done:    make(chan struct{}),
		kept:    newRetained(),
	}
	labels := pprof.Labels("oplog.direct", strconv.FormatUint(group, 10))
	go pprof.Do(context.Background(), labels, func(context.Context) { d.run() })
	return d, nil
}

// Propose accepts the batch, and keeps its bytes. The number of waiting batches is bounded only by the sessions' own windows.
func (d *Direct) Propose(b Batch) error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return ErrClosed
	}
	d.waiting = append(d.waiting, b)
	first := len(d.waiting) == 1
	d.mu.Unlock()
	if first {
		d.signal()
	}
	d.taken.Add(len(b.Data))
	return nil
}

// Do runs f on the machine's goroutine, after the batches that were proposed before and ahead of later ones.
func (d *Direct) Do(f func()) error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return ErrClosed
	}
	d.calls = append(d.calls, call{f, len(d.waiting)})
	d.mu.Unlock()
	d.signal()
	return nil
}

// Read returns the bytes of a live span. Only from the machine's goroutine.
func (d *Direct) Read(s Span) ([]byte, error) { return d.kept.read(s) }

// Near returns the bytes of a live span: all are in memory. Only from the machine's goroutine.
func (d *Direct) Near(s Span) ([]byte, bool) {
	data, err := d.kept.read(s)
	return data, err == nil
}

// Reader implements Log: nothing is stored.
func (d *Direct) Reader() Reader { return nil }

// Now implements Log.
func (d *Direct) Now() int64 { return d.clock() }

// Account adds to the live bytes of an entry.
func (d *Direct) Account(index uint64, bytes int64) { d.kept.account(index, bytes) }

// Damage implements Log: nothing is stored.
func (d *Direct) Damage() error { return nil }

// Close stops the log after what was proposed before has been applied.
func (d *Direct) Close() error {
	d.mu.Lock()
	closed := d.closed
	d.closed = true
	d.mu.Unlock()
	if !closed {
		d.signal()
	}
	<-d.done
	return nil
}

func (d *Direct) signal() {
	select {
	case d.wake <- struct{}{}:
	default:
	}
}

func (d *Direct) run() {
	defer close(d.done)
	d.machine.Lead(true)
	var batches []Batch
	var calls []call
	var entries []Entry
	for range d.wake {
		for {
			d.mu.Lock()
			batches, d.waiting = d.waiting, batches[:0]
			calls, d.calls = d.calls, calls[:0]
			closed := d.closed
			d.mu.Unlock()
			if len(batches) == 0 && len(calls) == 0 {
				if closed {
					return
				}
				break
			}
			applied := 0
			for _, c := range calls {
				entries, applied = d.apply(batches[applied:c.after], entries[:0]), c.after
				c.f()
			}
			clear(calls)
			entries = d.apply(batches[applied:], entries[:0])
		}
	}
}

// apply turns each batch into an entry, applies them together, and drops those without live bytes.
func (d *Direct) apply(batches []Batch, entries []Entry) []Entry {
	if len(batches) == 0 {
		return entries
	}
	d.last = max(d.last, d.clock())
	for i := range batches {
		b := &batches[i]
		b.At = 0
		entries = append(entries, Entry{Index: d.kept.add(b.Data), Time: d.last, Data: b.Data, Batches: batches[i : i+1 : i+1]})
	}
	d.machine.Apply(entries)
	d.kept.settle(entries[len(entries)-1].Index)
	d.kept.pack(d.machine)
	clear(entries)
	clear(batches)
	return entries
}
