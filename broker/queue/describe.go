package queue

// Info describes a queue. Its numbers count messages and bytes.
type Info struct {
	Counts
	Returned, Delayed, Dead  int64 // requeued and ready; delayed until due; in the outbox
	ReadyBytes, UnackedBytes int64
	DeadBytes                int64
	Priorities               []int64 // ready messages that were never delivered, by priority, where there are several
	Segments                 uint64  // number of segments of a stream
	Stats                    Stats
	SingleTag, ExclusiveTag  string  // of the single active consumer, and of the exclusive one
	Capacity                 float64 // share of the last seconds in which no message has waited for a consumer
}

// MessageBytes is the size of what Messages counts.
func (i *Info) MessageBytes() int64 {
	if int64(i.Kept) > i.Delayed { // it includes dead letters
		return i.ReadyBytes + i.UnackedBytes + i.DeadBytes
	}
	return i.ReadyBytes + i.UnackedBytes
}

// MemoryBytes estimates the memory that a queue uses. Bodies are not included: they are in the log and its cache.
func (i *Info) MemoryBytes() uint64 {
	const empty, consumer, unacked = 1 << 10, 512, 16
	return empty + consumer*uint64(i.Consumers) + unacked*i.Unacked + i.Ready
}

// ConsumerKey names a consumer.
type ConsumerKey struct {
	Session  SessionKey
	Consumer uint32
}

// Info describes a queue; ok is false if it is not here.
func (s *Set) Info(id ID) (i Info, ok bool) {
	q := s.live(id)
	if q == nil {
		return i, false
	}
	i = q.info()
	i.Capacity = s.capacity(q)
	return i, true
}

func (q *queue) counts() Counts {
	c := Counts{Ready: uint64(q.ready + q.stream.Count()), Unacked: uint64(q.unacked), Consumers: uint32(len(q.consumers))}
	if q.config.Type == Quorum {
		c.Kept = uint64(q.waiting.Count)
	} else {
		c.Ready += uint64(q.waiting.Count)
	}
	if q.config.AtLeastOnce {
		c.Kept += uint64(q.outbox.Len())
	}
	return c
}

// shown returns the counts as operators see them, and the unacked bytes. The unacked messages of a stream still count as ready, not as unacked.
func (q *queue) shown() (c Counts, unackedBytes int64) {
	if c = q.counts(); q.config.Type == Stream {
		c.Unacked = 0
		return c, 0
	}
	return c, q.held
}

func (q *queue) info() Info {
	counts, unackedBytes := q.shown()
	i := Info{
		Counts: counts, Returned: q.returned.Count, Delayed: q.waiting.Count, Dead: int64(q.outbox.Len()),
		ReadyBytes: q.bytes + q.waiting.Bytes + q.stream.Bytes, UnackedBytes: unackedBytes, DeadBytes: q.outboxBytes,
		Segments: uint64(q.stream.Segments()), Stats: q.stats,
	}
	if c := q.single; c != nil {
		i.SingleTag = c.tag
	}
	if c := q.exclusive; c != nil {
		i.ExclusiveTag = c.tag
	}
	if len(q.lanes.List) > 1 {
		i.Priorities = make([]int64, len(q.lanes.List))
		for p, lane := range q.lanes.List {
			if lane != nil {
				i.Priorities[p] = lane.Count
			}
		}
	}
	return i
}

func (c *consumer) key() *ConsumerKey { return &ConsumerKey{c.session.key, c.id} }

// ConsumerInfo describes a consumer.
type ConsumerInfo struct {
	Key       ConsumerKey
	Queue     ID
	Channel   uint16
	Tag       string
	Arguments []byte // a field table
	Prefetch  uint32
	Priority  int64
	NoAck     bool
	Exclusive bool
	Active    bool // it is eligible for deliveries
	Waiting   bool // another consumer is the single active one
	TimeoutMs int64
	Unacked   int
}

// Consumers describes the consumers of a queue, in the order in which they attached.
func (s *Set) Consumers(id ID, visit func(ConsumerInfo)) {
	q := s.live(id)
	if q == nil {
		return
	}
	for _, c := range q.consumers {
		waiting := q.config.SingleActive && q.single != c
		visit(ConsumerInfo{
			Key: *c.key(), Queue: id, Channel: c.channel, Tag: c.tag, Arguments: c.arguments, Prefetch: c.prefetch,
			Priority: c.priority, NoAck: !c.manual(), Exclusive: c.exclusive, Active: !waiting, Waiting: waiting,
			TimeoutMs: c.timeout, Unacked: c.unacked.Len(),
		})
	}
}

// Stats returns the counts and statistics of a queue; ok is false if it is not here. It is cheaper than Info.
func (s *Set) Stats(id ID) (c Counts, st Stats, ok bool) {
	q := s.live(id)
	if q == nil {
		return c, st, false
	}
	c, _ = q.shown()
	return c, q.stats, true
}

// EachStored visits each queue with the number and total size of the messages it stores: those of Counts.Messages, as operators see them.
func (s *Set) EachStored(visit func(id ID, vhost string, messages, bytes int64)) {
	for id, q := range s.queues {
		if q.deleted {
			continue
		}
		c, bytes := q.shown()
		if q.config.AtLeastOnce {
			bytes += q.outboxBytes
		}
		visit(id, q.vhost, int64(c.Messages()), bytes+q.bytes+q.waiting.Bytes+q.stream.Bytes)
	}
}

// EachStats visits the counts and statistics of all queues, in no particular order. It is cheaper than Info.
func (s *Set) EachStats(visit func(id ID, vhost string, c Counts, st *Stats)) {
	for id, q := range s.queues {
		if !q.deleted {
			visit(id, q.vhost, q.counts(), &q.stats)
		}
	}
}
