package stats

import "sync/atomic"

// QueueType is a type of queue, as an index.
type QueueType uint8

// QueueTypes.
const (
	Classic QueueType = iota
	Quorum
	Stream
	QueueTypes // how many there are
)

// String is the type's name in declarations.
func (t QueueType) String() string { return [...]string{"classic", "quorum", "stream"}[t] }

// QueueTypeOf returns the type with a name; Classic if the name is unknown.
func QueueTypeOf(name string) QueueType {
	for t := range QueueTypes {
		if t.String() == name {
			return t
		}
	}
	return Classic
}

// Flow holds node-wide message counters that are not kept per vhost. They only grow.
type Flow struct {
	Routed      atomic.Uint64 // copies of messages routed to queues
	WantConfirm atomic.Uint64 // messages whose publisher waits for a confirm
	ByType      [QueueTypes]Shared
	Sizes       SharedSizes // of published messages
	Deaths      Deaths
}

// Strategy is a queue's dead-letter strategy.
type Strategy uint8

// Strategies.
const (
	Discard Strategy = iota
	AtMostOnce
	AtLeastOnce
	Strategies // how many there are
)

// Deaths counts the messages that died in queues while this node led them.
type Deaths struct {
	Died    [QueueTypes][Strategies][4]atomic.Uint64 // the last index is queue.Reason minus one
	Arrived atomic.Uint64                            // at-least-once letters that their targets have confirmed
}

// SizeLimits are the upper bounds of the buckets of Sizes, in bytes. Larger bodies go into one more bucket.
var SizeLimits = [...]int{100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000, 50_000_000, 100_000_000}

// Sizes counts bodies by their size. It has one owner.
type Sizes struct {
	Buckets [len(SizeLimits) + 1]uint64
	Sum     uint64 // bytes
}

// Note counts a body of this many bytes.
func (s *Sizes) Note(bytes int) {
	at := 0
	for at < len(SizeLimits) && bytes > SizeLimits[at] {
		at++
	}
	s.Buckets[at]++
	s.Sum += uint64(bytes)
}

// SharedSizes is Sizes for concurrent use. The zero value is ready for use.
type SharedSizes struct {
	buckets [len(SizeLimits) + 1]atomic.Uint64
	sum     atomic.Uint64
}

// Take adds c and resets it.
func (s *SharedSizes) Take(c *Sizes) {
	for i, n := range c.Buckets {
		if n != 0 {
			s.buckets[i].Add(n)
		}
	}
	s.sum.Add(c.Sum)
	*c = Sizes{}
}

// Load returns the counts so far.
func (s *SharedSizes) Load() (c Sizes) {
	for i := range c.Buckets {
		c.Buckets[i] = s.buckets[i].Load()
	}
	c.Sum = s.sum.Load()
	return c
}
