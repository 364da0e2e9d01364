package brokertest

import (
	"net"
	"sync"
	"time"
)

// faults holds the injected connection faults.
type faults struct {
	mu      sync.Mutex // guards what follows
	open    map[*faulty]struct{}
	refuse  bool
	delay   time.Duration
	changed chan struct{} // closed when delay is set
}

func newFaults() *faults {
	return &faults{open: map[*faulty]struct{}{}, changed: make(chan struct{})}
}

// faulty is a connection that may be delayed or cut.
type faulty struct {
	*watched
	faults *faults
	closed chan struct{}
	once   sync.Once
}

func (f *faults) wrap(conn *watched) net.Conn {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.refuse {
		return nil
	}
	c := &faulty{watched: conn, faults: f, closed: make(chan struct{})}
	f.open[c] = struct{}{}
	return c
}

// Write implements net.Conn.
func (c *faulty) Write(b []byte) (int, error) {
	c.awaitDelay()
	return c.watched.Write(b)
}

// awaitDelay waits for the delay, which may change meanwhile.
func (c *faulty) awaitDelay() {
	for began := time.Now(); ; {
		c.faults.mu.Lock()
		left, changed := c.faults.delay-time.Since(began), c.faults.changed
		c.faults.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-changed:
		case <-c.closed: // Close does not wait for the delay
			return
		}
	}
}

// Close implements net.Conn.
func (c *faulty) Close() error {
	c.faults.mu.Lock()
	delete(c.faults.open, c)
	c.faults.mu.Unlock()
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// drop closes the connections that wanted selects, without notifying the client.
func (f *faults) drop(wanted func(net.Conn) bool) (n int) {
	f.mu.Lock()
	var list []*faulty
	for c := range f.open {
		if wanted(c.Conn) {
			list = append(list, c)
		}
	}
	f.mu.Unlock()
	for _, c := range list {
		if !c.ended.Load() {
			n++
		}
		_ = c.Close() // it may already be closed
	}
	return n
}

// DropConnections cuts all connections, as a network failure would, and returns their number.
func (f *faults) DropConnections() int { return f.drop(func(net.Conn) bool { return true }) }

// DropConnection cuts the connection from an address, which is the client's LocalAddr. It reports whether there was one.
func (f *faults) DropConnection(from net.Addr) bool {
	return f.drop(func(c net.Conn) bool { return c.RemoteAddr().String() == from.String() }) > 0
}

// Connections returns the number of open connections. One whose client has received connection.close-ok is not among them.
func (f *faults) Connections() (n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for c := range f.open {
		if !c.ended.Load() {
			n++
		}
	}
	return n
}

// Refuse sets whether the broker closes every new connection immediately. Existing connections are unaffected.
func (f *faults) Refuse(refuse bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refuse = refuse
}

// Delay makes the broker wait for d before every write to a client. 0 is no delay. It also applies to writes that are already waiting.
func (f *faults) Delay(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.changed)
	f.delay, f.changed = d, make(chan struct{})
}
