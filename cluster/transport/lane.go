package transport

import (
	"errors"
	"sync"
	"sync/atomic"
)

// ErrDropped is returned for a message whose lane is closed or full.
var ErrDropped = errors.New("transport: the peer cannot be reached")

// laneMax is the default limit of bytes queued on a lane, not counting the largest message, which may exceed it by itself. More means that
// the peer is not reading, and the connection is given up.
const laneMax = 256 << 20

// sendMax is how many bytes of messages are batched into one gRPC message. A larger message is sent alone.
const sendMax = 4 << 20

// laneOut is the send queue of a lane.
type laneOut struct {
	mu      sync.Mutex
	arrived *sync.Cond
	waiting [][][]byte // the parts of each message
	bytes   int
	most    int    // limit in bytes: see laneMax
	largest int    // size of the largest message since the queue was empty
	pushed  uint64 // count of messages
	marks   []mark
	open    bool
	full    bool
	closed  bool
}

// mark is a callback for when a given count of messages has left the queue.
type mark struct {
	behind uint64
	then   func()
}

func (l *laneOut) init(most int) { l.arrived, l.most = sync.NewCond(&l.mu), max(most, laneMax) }

// length returns the size of a message.
func length(parts [][]byte) (n int) {
	for _, part := range parts {
		n += len(part)
	}
	return n
}

func (l *laneOut) push(message [][]byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.open || l.full {
		return ErrDropped
	}
	size := length(message)
	l.bytes, l.largest = l.bytes+size, max(l.largest, size)
	l.full = l.bytes-l.largest > l.most
	l.waiting, l.pushed = append(l.waiting, message), l.pushed+1
	l.arrived.Signal()
	return nil
}

// after calls then once all messages that are queued now have been sent or dropped.
func (l *laneOut) after(then func()) {
	l.mu.Lock()
	l.marks = append(l.marks, mark{l.pushed, then})
	l.mu.Unlock()
	l.passMarks()
}

// passMarks calls the marks whose messages have all left the queue.
func (l *laneOut) passMarks() {
	l.mu.Lock()
	n := 0
	for n < len(l.marks) && l.marks[n].behind <= l.pushed-uint64(len(l.waiting)) {
		n++
	}
	passed := l.marks[:n:n]
	l.marks = l.marks[n:]
	l.mu.Unlock()
	for _, m := range passed {
		m.then()
	}
}

// take waits for messages and returns the oldest; nil when the lane is closed or was given up.
func (l *laneOut) take() [][][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.waiting) == 0 && l.open && !l.closed {
		l.arrived.Wait()
	}
	if l.closed || !l.open || l.full {
		return nil
	}
	n, size := 0, 0
	for n < len(l.waiting) {
		next := length(l.waiting[n])
		if n > 0 && size+next > sendMax {
			break
		}
		n, size = n+1, size+next
	}
	taken := l.waiting[:n:n]
	l.waiting, l.bytes = l.waiting[n:], l.bytes-size
	if len(l.waiting) == 0 {
		l.waiting, l.largest = nil, 0
	}
	return taken
}

// set opens the lane, or closes it until the next connection. Either drops the queued messages.
func (l *laneOut) set(open bool) {
	defer l.passMarks()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open, l.full, l.waiting, l.bytes, l.largest = open, false, nil, 0, 0
	l.arrived.Broadcast()
}

func (l *laneOut) isOpen() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open
}

func (l *laneOut) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.arrived.Broadcast()
}

// laneIn is a lane from a peer. The stream of a connection that the peer has abandoned may still deliver data after the next stream has opened.
type laneIn struct {
	newest  atomic.Uint64 // number of the only stream that is accepted
	handing sync.Mutex    // held while the handler runs: only the next stream waits for it
}

// origin identifies a lane of a peer.
type origin struct {
	node uint64
	lane Lane
}
