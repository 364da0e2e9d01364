package journal

import (
	"io"
	"slices"
	"sync"
	"time"
)

const (
	// linePatience is how long a logging goroutine waits for an output, before that counts as stalled.
	linePatience = 100 * time.Millisecond
	// closePatience is how long the end of the process waits for a stalled output.
	closePatience = time.Second
	// waitingMax is how many bytes are queued for a stalled output. Further lines are lost, and counted.
	waitingMax = 1 << 20
)

// outlet keeps an output that blocks or fails from holding up the broker. While the output works, a line has been written when Write returns.
type outlet struct {
	to     io.Writer
	failed func(error)     // called with the first of consecutive failures
	lost   func(lines int) // called when the output works again; it may write here

	mu      sync.Mutex // guards what follows
	waiting [][]byte
	bytes   int           // in waiting
	drained chan struct{} // closed when drain ends; nil: it is not running
	stalled bool          // writers do not wait for this drain
	missing int           // lost lines not yet reported to lost

	// owner: drain
	failing bool
	cut     bool // the output ends in the middle of a line, as a full disk leaves it
}

// Write implements io.Writer. It never fails.
func (o *outlet) Write(line []byte) (int, error) {
	if drained := o.add(line); drained != nil && !closesWithin(drained, linePatience) {
		o.mu.Lock()
		o.stalled = o.stalled || o.drained == drained
		o.mu.Unlock()
	}
	return len(line), nil
}

// add queues a line, and returns a channel to wait on, or nil.
func (o *outlet) add(line []byte) chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.bytes >= waitingMax {
		o.missing++
		return nil
	}
	o.waiting, o.bytes = append(o.waiting, slices.Clone(line)), o.bytes+len(line)
	if o.drained == nil {
		o.drained = make(chan struct{})
		go o.drain()
	}
	if o.stalled {
		return nil
	}
	return o.drained
}

// drain writes until the queue is empty. Waiting for it needs a timeout: a write cannot be interrupted.
func (o *outlet) drain() {
	o.mu.Lock()
	for len(o.waiting) > 0 {
		line := o.waiting[0]
		o.waiting[0], o.waiting, o.bytes = nil, o.waiting[1:], o.bytes-len(line)
		o.mu.Unlock()
		err := o.write(line)
		if err != nil && !o.failing {
			o.failed(err)
		}
		o.mu.Lock()
		if o.failing = err != nil; o.failing {
			o.missing++
		}
	}
	lost := 0
	if !o.failing {
		lost, o.missing = o.missing, 0
	}
	close(o.drained)
	o.drained, o.stalled = nil, false
	o.mu.Unlock()
	if lost > 0 {
		o.lost(lost)
	}
}

// write writes a line, so that it does not continue one that was cut short.
func (o *outlet) write(line []byte) error {
	if o.cut {
		line = append([]byte{'\n'}, line...)
	}
	n, err := o.to.Write(line)
	if n > 0 {
		o.cut = err != nil && line[n-1] != '\n'
	}
	return err
}

// flush gives the queued lines some time to be written.
func (o *outlet) flush() {
	o.mu.Lock()
	drained := o.drained
	o.mu.Unlock()
	if drained != nil {
		closesWithin(drained, closePatience)
	}
}

func closesWithin(c chan struct{}, patience time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(patience):
		return false
	}
}
