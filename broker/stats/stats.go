// Package stats holds counters and their recent history.
//
//  1. Each goroutine counts in its own Counts, which costs one addition. At the end of a round it adds them to a Shared, which others may
//     read at any time.
//  2. A Board holds the Shared of vhosts and exchanges, and Churn: objects created and deleted.
//  3. A Table samples such numbers every few seconds. Its Views provide rates and past values.
package stats

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Kind is something that happens to messages.
type Kind uint8

// Kinds.
const (
	Publish Kind = iota
	Confirm
	ReturnUnroutable
	DropUnroutable
	Get
	GetNoAck
	GetEmpty
	Deliver
	DeliverNoAck
	Redeliver
	Ack
	PublishIn  // of an exchange
	PublishOut // of an exchange: copies routed to queues
	OctetsIn   // of closed connections
	OctetsOut
	Kinds // how many there are
)

// String is the name in the management API.
func (k Kind) String() string {
	return [...]string{
		"publish", "confirm", "return_unroutable", "drop_unroutable", "get", "get_no_ack", "get_empty", "deliver",
		"deliver_no_ack", "redeliver", "ack", "publish_in", "publish_out", "recv_oct", "send_oct",
	}[k]
}

// Counts counts messages, by Kind. It has one owner.
type Counts [Kinds]uint64

// Shared is Counts for concurrent use. The zero value is ready for use.
type Shared struct{ n [Kinds]atomic.Uint64 }

// Add adds what was counted.
func (s *Shared) Add(c *Counts) {
	for k, n := range c {
		if n != 0 {
			s.n[k].Add(n)
		}
	}
}

// Load returns the counts so far.
func (s *Shared) Load() (c Counts) {
	for k := range c {
		c[k] = s.n[k].Load()
	}
	return c
}

// Churn counts created and deleted objects. The zero value is ready for use.
type Churn struct {
	ConnectionsCreated, ConnectionsClosed atomic.Uint64
	ChannelsCreated, ChannelsClosed       atomic.Uint64
	QueuesDeclared                        atomic.Uint64 // all declarations, including those of existing queues
	QueuesCreated, QueuesDeleted          atomic.Uint64
}

// Board is where the counts of a node are added up. It is safe for concurrent use.
type Board struct {
	Churn    Churn
	Flow     Flow
	Confirms Latencies // confirm latency, of a sample of messages

	mu        sync.Mutex // guards what follows
	vhosts    map[string]*Shared
	exchanges map[[2]string]*Shared
	gone      Counts // of deleted vhosts
}

// NewBoard makes an empty board.
func NewBoard() *Board {
	return &Board{vhosts: map[string]*Shared{}, exchanges: map[[2]string]*Shared{}}
}

// VHost returns the counters of a vhost, to add to.
func (b *Board) VHost(name string) *Shared {
	b.mu.Lock()
	defer b.mu.Unlock()
	return entry(b.vhosts, name)
}

// Exchange returns the counters of an exchange, to add to.
func (b *Board) Exchange(vhost, name string) *Shared {
	b.mu.Lock()
	defer b.mu.Unlock()
	return entry(b.exchanges, [2]string{vhost, name})
}

// VHostCounts reads the counters of a vhost. Unlike VHost it makes none, which would be sampled from then on.
func (b *Board) VHostCounts(name string) Counts { return b.load(b.vhosts, name) }

// ExchangeCounts is VHostCounts for an exchange.
func (b *Board) ExchangeCounts(vhost, name string) Counts {
	return b.load(b.exchanges, [2]string{vhost, name})
}

func (b *Board) load[K comparable](m map[K]*Shared, key K) Counts {
	b.mu.Lock()
	defer b.mu.Unlock()
	if s := m[key]; s != nil {
		return s.Load()
	}
	return Counts{}
}

func entry[K comparable](m map[K]*Shared, key K) *Shared {
	s := m[key]
	if s == nil {
		s = &Shared{}
		m[key] = s
	}
	return s
}

// Total adds up all vhosts, including deleted ones.
func (b *Board) Total() Counts {
	b.mu.Lock()
	defer b.mu.Unlock()
	total := b.gone
	for _, s := range b.vhosts {
		total.Add(s.Load())
	}
	return total
}

// Add adds more to c.
func (c *Counts) Add(more Counts) {
	for k, n := range more {
		c[k] += n
	}
}

// copyOf returns a copy of one of the maps. Going through a large one under the lock would hold up logins and publishers.
func (b *Board) copyOf[K comparable](m map[K]*Shared) map[K]*Shared {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(m)
}

// Exchanges visits the counts of all exchanges.
func (b *Board) Exchanges(visit func(vhost, name string, c Counts)) {
	for key, s := range b.copyOf(b.exchanges) {
		visit(key[0], key[1], s.Load())
	}
}

// VHosts visits the counts of all vhosts.
func (b *Board) VHosts(visit func(name string, c Counts)) {
	for name, s := range b.copyOf(b.vhosts) {
		visit(name, s.Load())
	}
}

// Prune drops the counters of deleted vhosts and exchanges. exists is asked about a vhost with isVHost set and an empty exchange name.
func (b *Board) Prune(exists func(vhost, exchange string, isVHost bool) bool) {
	b.prune(b.vhosts, func(name string) bool { return exists(name, "", true) }, b.gone.Add)
	b.prune(b.exchanges, func(key [2]string) bool { return exists(key[0], key[1], false) }, func(Counts) {})
}

func (b *Board) prune[K comparable](m map[K]*Shared, exists func(K) bool, dropped func(Counts)) {
	for key := range b.copyOf(m) {
		if exists(key) {
			continue
		}
		b.mu.Lock()
		if s := m[key]; s != nil && !exists(key) { // it may have been made again
			dropped(s.Load())
			delete(m, key)
		}
		b.mu.Unlock()
	}
}
