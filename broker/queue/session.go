package queue

import "github.com/warrenmq/warren/broker/queue/runs"

// session is what a group knows of an AMQP connection. owner: Set
type session struct {
	key       SessionKey
	last      uint64 // number of its last batch
	consumers map[uint32]*consumer
	asksAgain bool      // it may resubmit batches; see refusals.go
	refusals  []refusal // those it may not have received yet
	unsent    Numbers   // its producer's sequence numbers that it has rejected itself
	polled    []ID      // the queues that it has sent a Get.Early for, in order
	payer     *payer    // nil: its usage is not counted
}

// consumer is a consumer, or the holder of the messages that a channel fetched with basic.get. owner: Set
type consumer struct {
	id        uint32
	session   *session
	queue     *queue
	channel   uint16
	tag       string
	arguments []byte
	priority  int64
	prefetch  uint32
	window    int64 // bytes that may still be sent to the session
	timeout   int64 // ack timeout in milliseconds; 0: the queue's
	next      uint64
	unacked   runs.Ledger[deliveryTime]
	reach     runs.Place // the latest place delivered to it

	cursor     uint64   // of a stream's reader: offset of the next message
	filters    []uint32 // hashes of the filter values it accepts
	unfiltered bool

	noAck     bool
	automatic bool // see Attach
	early     bool // see SettleEarly
	exclusive bool
	getter    bool // a holder for basic.get
	waiting   bool // is listed in its level
	gone      bool // detached; kept while it has unacked messages
}

// deliveryTime is when unacked messages were delivered.
type deliveryTime int64

// Like implements runs.Note.
func (t deliveryTime) Like(other deliveryTime) bool { return t == other }

// DeliveryOverhead is what a delivery counts for in a window in addition to its record: its frames.
const DeliveryOverhead = 64

// manual reports whether the client acknowledges.
func (c *consumer) manual() bool { return !c.noAck && !c.automatic }

// room returns how many messages of r the consumer's window and prefetch allow.
func (c *consumer) room(r *runs.Run) uint32 {
	if c.window <= 0 {
		return 0
	}
	each := int64(r.Stride) + DeliveryOverhead
	n := min(int64(r.Count), (c.window+each-1)/each)
	if c.prefetch > 0 && c.manual() {
		n = min(n, int64(c.prefetch)-int64(c.unacked.Len()))
	}
	return uint32(max(n, 0))
}

// open reports whether the consumer has capacity for at least one message.
func (c *consumer) open() bool {
	if c.gone || c.window <= 0 {
		return false
	}
	return !c.manual() || c.prefetch == 0 || c.unacked.Len() < int(c.prefetch)
}

// consumer returns a consumer or holder of the current session, nil if it has none with that number.
func (s *Set) consumer(number uint32) *consumer {
	ses := s.known(s.from)
	if ses == nil {
		return nil
	}
	return ses.consumers[number]
}

// known returns the state of a session, nil if it has none.
func (s *Set) known(key SessionKey) *session {
	if s.recent != nil && s.recent.key == key {
		return s.recent
	}
	ses := s.sessions[key]
	if ses != nil {
		s.recent = ses
	}
	return ses
}

// session returns the state of a session, and creates it if necessary.
func (s *Set) session(key SessionKey) *session {
	ses := s.known(key)
	if ses == nil {
		ses = &session{key: key, consumers: map[uint32]*consumer{}}
		s.sessions[key] = ses
		s.recent = ses
	}
	return ses
}
