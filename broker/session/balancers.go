package session

import (
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/protocol"
)

const (
	heartbeatFrame = "\x08\x00\x00\x00\x00\x00\x00\xce"
	// HealthCheck is what a balancer sends, in one piece, if it understands NoMoreClients. The first release skips the heartbeat.
	HealthCheck = protocol.ProtocolHeader + heartbeatFrame
	// NoMoreClients answers HealthCheck in place of connection.start: the node is alive, but is to be sent no new clients.
	NoMoreClients = heartbeatFrame
)

// Balancers is what a node knows of the load balancers that send it HealthCheck. It is safe for concurrent use.
type Balancers struct {
	Diverted atomic.Bool // they are answered with NoMoreClients
	checked  atomic.Pointer[time.Time]
}

// CheckedWithin reports whether the latest health check is at most so old.
func (b *Balancers) CheckedWithin(d time.Duration) bool {
	at := b.checked.Load()
	return at != nil && time.Since(*at) <= d
}

// NoteCheck records a health check, and returns Diverted.
func (b *Balancers) NoteCheck() (diverted bool) {
	b.checked.Store(new(time.Now()))
	return b.Diverted.Load()
}

// HasClients reports whether a connection is open, or has ended and still holds its socket.
func (g *Registry) HasClients() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.open)+len(g.leaving) > 0
}
