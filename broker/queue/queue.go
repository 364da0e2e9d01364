package queue

import (
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// queue is one queue's state. owner: Set
type queue struct {
	id     ID
	vhost  string
	name   string
	config *Config // immutable: shared with other queues

	lanes   runs.Lanes // never delivered
	ready   int64      // messages in lanes and returned
	bytes   int64      // size of the ready messages
	unacked int64
	held    int64 // bytes of unacked

	consumers  []*consumer // in the order they attached
	detached   []*consumer // detached consumers with unacked messages, and holders for basic.get
	reach      runs.Place  // the latest place delivered to any consumer that is gone
	levels     []level     // consumers with capacity, highest priority first
	single     *consumer   // of a queue with a single active consumer
	exclusive  *consumer
	quiescing  bool  // single gets no more deliveries: a consumer of higher priority waits for its acks
	everUsed   bool  // has had a consumer, so auto-delete applies
	scanning   bool  // a filtering stream reader has more messages to skip
	deleted    bool  // lives on only until its outbox is empty
	place      int32 // index in alarms, if armed
	lastUsed   int64 // time of the last use, for expiry
	overdue    int64 // the earliest time at which an ack timeout may expire; 0: none
	outboxNext uint64

	armed int64      // time of its next alarm; 0: none
	waits *waitShare // nil: no message has waited for these consumers
	stats Stats

	*extras // shared until ownExtras is called, which must precede any write
}

// Stats counts what has happened to a queue since it was declared, in messages.
type Stats struct {
	Published, Delivered, DeliveredNoAck, Got, GotNoAck, GotEmpty, Redelivered, Acked, Dropped, Expired, DeadLettered uint64
}

// level is the consumers of one priority that have capacity, in the order in which they are served.
type level struct {
	priority int64
	waiting  []*consumer
	at       int // waiting[:at] is free
}

func (s *Set) newQueue(id ID, vhost, name string, config Config) *queue {
	q := &queue{id: id, vhost: vhost, name: name, outboxNext: 1, extras: &noExtras}
	s.configure(q, config)
	return q
}

// configure sets the configuration and removes impossible combinations: a quorum queue does not dead-letter rejected publishes, a stream
// rejects nothing, and at-least-once dead-lettering needs a quorum queue with reject-publish. Settings fixed by the declaration are kept,
// since no policy can change them.
func (s *Set) configure(q *queue, config Config) {
	old := q.config
	if old != nil {
		config.Type, config.Durable, config.AutoDelete = old.Type, old.Durable, old.AutoDelete
		config.Exclusive, config.SingleActive, config.MaxPriority = old.Exclusive, old.SingleActive, old.MaxPriority
	}
	config.AtLeastOnce = config.AtLeastOnce && config.DeadLetter && config.Type == Quorum && config.Overflow == RejectPublish
	closed := config.MaxLength == 0 && config.Overflow == RejectPublish && s.format >= format.V3 // as while its deletion is in doubt
	if config.Type == Quorum && config.Overflow == RejectPublishDLX || config.Type == Stream && !closed {
		config.Overflow = DropHead
	}
	if s.shared == nil || *s.shared != config {
		own := config
		s.shared = &own
	}
	q.config = s.shared
	if old != nil {
		s.keepExchange(q, old)
	}
	if q.lanes.List == nil {
		q.lanes = runs.NewLanes(q.priorities())
	}
}

// priorities is the number of lanes.
func (q *queue) priorities() int {
	switch {
	case q.config.Type == Quorum:
		return quorumPriorities
	case q.config.MaxPriority > 0:
		return int(q.config.MaxPriority) + 1
	}
	return 1
}

// A quorum queue always has priorities.
const (
	quorumPriorities       = 32
	quorumDefaultPriority  = 4
	classicDefaultPriority = 0
)

// lane returns the lane for a message's priority.
func (q *queue) lane(h *message.Head) uint8 {
	priority := h.Priority
	if priority == message.NoPriority && h.Flags&message.FlagHighest == 0 {
		priority = classicDefaultPriority
		if q.config.Type == Quorum {
			priority = quorumDefaultPriority
		}
	}
	return min(priority, uint8(len(q.lanes.List)-1))
}

// tightQueues is the count of a group's queues from which each keeps few runs unpacked.
const tightQueues = 128

func (s *Set) tight() bool { return len(s.queues) >= tightQueues }

// add makes r ready, after all other messages of its priority.
func (s *Set) add(q *queue, r runs.Run) {
	q.ready += int64(r.Count)
	q.bytes += r.Bytes()
	q.lanes.Push(r, s.tight() && s.format >= format.V3) // snapshots show how lanes are divided
}

// putBack makes r ready again: at its old position or, in a quorum queue, after the messages returned earlier.
func (q *queue) putBack(r runs.Run) {
	q.ownExtras()
	q.ready += int64(r.Count)
	q.bytes += r.Bytes()
	if q.config.Type == Quorum {
		q.returned.Append(r)
		return
	}
	q.returned.Insert(r)
}

// front is the run to be delivered next, and where it is: a lane's number, or fromReturned.
func (q *queue) front() (r *runs.Run, from int) {
	top := q.lanes.Top()
	if back := q.returned.Front(); back != nil && (q.config.Type == Quorum || int(back.Priority) >= top) {
		return back, fromReturned
	}
	if top < 0 {
		return nil, 0
	}
	return q.lanes.List[top].Front(), top
}

const fromReturned = -1

// takeFront removes the first n messages of the run that front returned.
func (q *queue) takeFront(from int, n uint32) runs.Run {
	var r runs.Run
	if from == fromReturned {
		r = q.returned.Take(n)
	} else {
		r = q.lanes.Take(from, n)
	}
	q.ready -= int64(n)
	q.bytes -= r.Bytes()
	return r
}

// takeAll empties the ready messages and visits them.
func (q *queue) takeAll(visit func(*runs.Run)) {
	q.ownExtras()
	defer q.shareExtras()
	q.stream.Within(0, Everything, visit)
	q.stream = runs.Stream{Next: q.stream.Next}
	q.returned.Each(visit)
	q.returned = runs.Returns{}
	q.lanes.Within(0, Everything, visit)
	q.lanes = runs.NewLanes(len(q.lanes.List))
	q.waiting.Each(visit)
	q.waiting = runs.Wheel{}
	q.ready, q.bytes = 0, 0
}

// within visits the queue's runs in the entries from <= index < to: ready, delayed, in the outbox and, if unacked is set, unacked. The
// unacked messages of a stream's readers are also in the stream itself, until retention drops them.
func (q *queue) within(from, to uint64, unacked bool, visit func(*runs.Run)) {
	q.stream.Within(from, to, visit)
	q.lanes.Within(from, to, visit)
	q.returned.Within(from, to, visit)
	q.waiting.Within(from, to, visit)
	q.outbox.Within(from, to, visit)
	if unacked {
		q.unackedWithin(from, to, visit)
	}
}

// unackedWithin is within for the runs that consumers hold, also those that are detached.
func (q *queue) unackedWithin(from, to uint64, visit func(*runs.Run)) {
	for _, c := range q.consumers {
		c.unacked.Within(from, to, visit)
	}
	for _, c := range q.detached {
		c.unacked.Within(from, to, visit)
	}
}
