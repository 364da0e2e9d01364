package session

import (
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Registry tracks a node's open connections and enforces the limits on their number. counts.go describes how those of other nodes are counted.
type Registry struct {
	Limit        int    // connections on the node; 0: no limit
	ChannelLimit int    // channels on the node; 0: no limit
	Node         string // the node's name
	Board        *stats.Board
	Rates        limits.Rates // of users, vhosts and queues
	Balancers    Balancers
	Suspended    atomic.Bool // the listeners are stopped: what they accepted before, and is not a session yet, is turned away

	mu       sync.Mutex
	arriving map[*Session]struct{} // not open yet
	from     map[string]int        // connections by source address, including arriving ones
	open     map[uint64]*Session   // by ID
	leaving  map[*Session]struct{} // ended, and holding only their sockets
	here     counts
	channels int             // of all connections
	passed   Volume          // traffic of forgotten connections
	closed   *protocol.Error // why new connections are rejected; nil: they are accepted
	sharing
}

// NewRegistry makes an empty registry.
func NewRegistry(limit int) *Registry {
	return &Registry{
		Limit: limit, Board: stats.NewBoard(), arriving: map[*Session]struct{}{}, open: map[uint64]*Session{},
		leaving: map[*Session]struct{}{}, here: newCounts(), from: map[string]int{},
	}
}

// arrive registers an accepted connection. It returns false if the registry is closed or suspended.
func (g *Registry) arrive(s *Session) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed != nil || g.Suspended.Load() && !s.local {
		return false
	}
	g.arriving[s] = struct{}{}
	if !s.local {
		s.source = source(s.conn.RemoteAddr())
		g.from[s.source]++
	}
	return true
}

// source returns an address without its port.
func source(addr net.Addr) string {
	host, _, err := net.SplitHostPort(addr.String())
	if err != nil {
		return addr.String()
	}
	return host
}

// enter admits a connection to a vhost, or returns the error for the limit that forbids it.
func (g *Registry) enter(c *topology.Catalog, s *Session, vhost string) *protocol.Error {
	limited, refusal := g.admit(c, s, vhost)
	g.tellAtOnce(limited && refusal == nil)
	if refusal == nil {
		s.billTime(1)
	}
	return refusal
}

// admit checks the limits and counts the connection. limited reports whether a cluster-wide limit applies to it.
func (g *Registry) admit(c *topology.Catalog, s *Session, vhost string) (limited bool, refusal *protocol.Error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	user := s.principal.Name()
	if g.closed != nil {
		own := *g.closed // the caller adds its method
		return false, &own
	}
	if s.local {
		s.entered = vhost
		return false, nil
	}
	if g.Limit > 0 && len(g.open) >= g.Limit {
		return false, protocol.Errorf(protocol.CodeNotAllowed, "connection refused: node connection limit (%d) is reached", g.Limit)
	}
	if most := s.env.AddressConnectionMax; most > 0 && g.from[s.source] > most {
		return false, protocol.Errorf(protocol.CodeNotAllowed, "connection refused: limit of connections from one address (%d) is reached", most)
	}
	limit, limited := c.VHost(vhost).Limit("max-connections")
	if limited && g.everywhere(ofVHost, vhost) >= limit {
		return true, protocol.Errorf(protocol.CodeNotAllowed, "access to vhost '%s' refused for user '%s': connection limit (%d) is reached", vhost, user, limit)
	}
	if u := c.User(user); u != nil {
		limit, ok := u.Limit("max-connections")
		limited = limited || ok
		if ok && g.everywhere(ofUser, user) >= limit {
			return true, protocol.Errorf(protocol.CodeNotAllowed, "connection refused for user '%s': user connection limit (%d) is reached", user, limit)
		}
	}
	delete(g.arriving, s)
	g.open[s.id] = s
	g.count(ofVHost, vhost, 1)
	g.count(ofUser, user, 1)
	s.entered = vhost
	g.Board.Churn.ConnectionsCreated.Add(1)
	return limited, nil
}

// leave stops counting a connection that has ended.
func (g *Registry) leave(s *Session) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaving[s] = struct{}{}
	delete(g.arriving, s)
	g.leaveSource(s)
	g.leaveVHost(s)
}

// release stops counting a refused connection, except for its address.
func (g *Registry) release(s *Session) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaveVHost(s)
}

// leaveVHost undoes enter, once. The caller holds mu.
func (g *Registry) leaveVHost(s *Session) {
	if g.open[s.id] != s {
		return
	}
	g.leaving[s] = struct{}{}
	delete(g.open, s.id)
	g.Board.Churn.ConnectionsClosed.Add(1)
	g.count(ofVHost, s.entered, -1)
	g.count(ofUser, s.principal.Name(), -1)
	g.channels -= s.opened
	g.count(channelsOf, s.principal.Name(), -s.opened)
	s.opened = 0
}

// forget forgets a connection whose socket is closed.
func (g *Registry) forget(s *Session) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.leaving, s)
	g.passed.add(s)
	g.leaveSource(s)
}

// leaveSource stops counting a connection for its address, once. The caller holds mu.
func (g *Registry) leaveSource(s *Session) {
	if g.from[s.source]--; g.from[s.source] <= 0 {
		delete(g.from, s.source)
	}
	s.source = ""
}

// Volume is the traffic on client sockets.
type Volume struct{ OctetsIn, OctetsOut, PacketsIn, PacketsOut uint64 }

// add adds the traffic of a connection that is or was open. The caller holds the registry's lock.
func (v *Volume) add(s *Session) {
	if s.entered == "" || s.local {
		return
	}
	v.OctetsIn += s.conn.in.Load()
	v.OctetsOut += s.conn.out.Load()
	v.PacketsIn += s.conn.reads.Load()
	v.PacketsOut += s.conn.writes.Load()
}

// Volume returns the total traffic of all connections that were ever open. It never decreases: under the lock each connection is either
// open, leaving or forgotten.
func (g *Registry) Volume() Volume {
	g.mu.Lock()
	defer g.mu.Unlock()
	v := g.passed
	for _, s := range g.open {
		v.add(s)
	}
	for s := range g.leaving {
		v.add(s)
	}
	return v
}

// isClosed reports whether the registry rejects new connections.
func (g *Registry) isClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed != nil
}

// openChannel counts a channel, or returns an error if the node or the user, over all connections, has too many.
func (g *Registry) openChannel(c *topology.Catalog, s *Session) *protocol.Error {
	if s.local {
		return nil
	}
	limited, refusal := g.admitChannel(c.User(s.principal.Name()), s)
	g.tellAtOnce(limited && refusal == nil)
	return refusal
}

// admitChannel checks the limits and counts the channel. limited reports whether a user limit applies to it. u may be nil.
func (g *Registry) admitChannel(u *topology.User, s *Session) (limited bool, refusal *protocol.Error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	name := s.principal.Name()
	if g.ChannelLimit > 0 && g.channels >= g.ChannelLimit {
		return false, protocol.Errorf(protocol.CodeNotAllowed, "number of channels opened on node '%s' has reached the maximum allowed limit of (%d)", g.Node, g.ChannelLimit)
	}
	if u != nil {
		var limit int64
		if limit, limited = u.Limit("max-channels"); limited && g.everywhere(channelsOf, name) >= limit {
			return true, protocol.Errorf(protocol.CodeNotAllowed, "number of channels opened for user '%s' has reached the maximum allowed user limit of %d", name, limit)
		}
	}
	g.count(channelsOf, name, 1)
	g.channels++
	s.opened++
	return limited, nil
}

// closeChannels subtracts n closed channels from the counts.
func (g *Registry) closeChannels(s *Session, n int) {
	if s.local {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	n = min(n, s.opened) // after leave, none is counted
	s.opened -= n
	g.channels -= n
	g.count(channelsOf, s.principal.Name(), -n)
}

// Each visits the open connections, in no order.
func (g *Registry) Each(visit func(*Session)) {
	g.mu.Lock()
	list := slices.AppendSeq(make([]*Session, 0, len(g.open)), maps.Values(g.open))
	g.mu.Unlock()
	for _, s := range list {
		visit(s)
	}
}

// Find returns the open connection with an ID, nil if there is none.
func (g *Registry) Find(id uint64) *Session {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.open[id]
}

// Close closes all connections and rejects new ones. Open connections are sent the reason; those in the handshake are aborted.
func (g *Registry) Close(refusal *protocol.Error) {
	g.mu.Lock()
	g.closed = refusal
	leaving := slices.Collect(maps.Keys(g.leaving))
	g.mu.Unlock()
	for _, s := range leaving {
		s.setCloseDeadline(lingerTime)
	}
	g.CloseAll(refusal)
}

// Abort aborts all connections, whatever they are waiting for.
func (g *Registry) Abort() {
	g.mu.Lock()
	all := slices.Concat(slices.Collect(maps.Keys(g.arriving)), slices.Collect(maps.Values(g.open)), slices.Collect(maps.Keys(g.leaving)))
	g.mu.Unlock()
	for _, s := range all {
		s.Abort()
	}
}

// Follow closes the connections whose vhost or user was deleted, and notifies others of changed limits. It does not wait for them.
func (g *Registry) Follow(change topology.Change) {
	g.Rates.Follow(change)
	if change.Catalog.Turn != change.Catalog.Revision && len(change.VHosts)+len(change.Users) == 0 {
		return
	}
	g.Each(func(s *Session) {
		switch user := s.principal.Name(); {
		case slices.Contains(change.VHosts, s.entered):
			s.Close(protocol.Errorf(protocol.CodeConnectionForced, "vhost '%s' is deleted", s.entered))
		case slices.Contains(change.Users, user):
			s.Close(protocol.Errorf(protocol.CodeConnectionForced, "user '%s' is deleted", user))
		case s.hadNoAckConsumer.Load():
			s.writer.box.order((*writer).refreshRates)
		}
	})
}

// CloseVHost closes the connections to a vhost. It does not wait for them.
func (g *Registry) CloseVHost(vhost string, refusal *protocol.Error) {
	g.Each(func(s *Session) {
		if s.entered == vhost {
			s.Close(refusal)
		}
	})
}

// Full reports whether a new connection would be rejected.
func (g *Registry) Full() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed != nil || g.Limit > 0 && len(g.open) >= g.Limit
}
