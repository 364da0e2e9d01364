package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// mark holds the flags of a message: for its publishing, and for each queue.
type mark uint8

const (
	confirmed mark = 1 << iota // it must be there
	refused                    // basic.nack: it must not be there
	delivered                  // it was delivered, and may come again as redelivered
	acked                      // its ack was sent: it may be gone, or come again
	settled                    // and the broker has answered a later request: it must not come again
	astray                     // its connection broke before an answer: this copy may arrive even if a resend is nacked
	skipped                    // its successor reached the queue's only consumer first: it must not be confirmed
)

// loadRun is the history of a load: its messages, by number, and what became of them in each of its queues.
type loadRun struct {
	load
	judge   *judge
	seed    uint64
	where   func() string // an address to connect to
	ending  atomic.Bool   // nothing more is published
	offset  int64         // of a stream, to resume from; owner: its reader
	choices *rand.Rand    // owner: the workers, or the resender
	cluster *cluster

	mu      sync.Mutex  // guards what follows
	sent    []mark      // the answers to the publisher; number 0 is unused
	times   []int64     // when each was sent, microseconds since the start; for loads with a delay
	lives   []uint64    // the first number of each connection of the producer
	seen    []*queueLog // one for each queue
	repeats int         // messages that were delivered again
	sure    int         // messages that were confirmed,
	taken   int         // and acknowledgements, in all queues
	last    time.Time   // of the latest confirm
	node    string      // that the producer is connected to,
	since   time.Time   // and since when
}

// queueLog records the deliveries from a queue.
type queueLog struct {
	marks []mark
	high  map[int]uint64 // highest first-time delivery, by producer connection and rank
	doubt bool           // a basic.consume got no answer, and may take effect at any time
}

func newLoadRun(l load, j *judge, seed uint64) *loadRun {
	c := &loadRun{load: l, judge: j, seed: seed, choices: rand.New(rand.NewPCG(seed, 4)), sent: make([]mark, 1), times: make([]int64, 1)}
	for range l.queues {
		c.seen = append(c.seen, &queueLog{marks: make([]mark, 1), high: map[int]uint64{}})
	}
	return c
}

// noteConnection records a new connection of the producer.
func (c *loadRun) noteConnection(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node, c.since = node, time.Now()
	c.lives = append(c.lives, uint64(len(c.sent)))
}

// send returns the number of the next message.
func (c *loadRun) send() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent, c.times = append(c.sent, 0), append(c.times, time.Since(c.judge.began).Microseconds())
	return uint64(len(c.sent) - 1)
}

// answered records the broker's answer to a publish.
func (c *loadRun) answered(n uint64, m mark) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, full := c.queues[0].args["x-max-length"]; full || m == confirmed {
		c.last = time.Now()
	}
	if m == confirmed && c.sent[n]&confirmed == 0 {
		c.sure++
	}
	c.sent[n] |= m
	if m == refused {
		c.checkRefused(0, n)
	}
}

// resend records that a nacked or unanswered message is sent again.
func (c *loadRun) resend(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent[n] &^= refused
}

// checkRefused reports a violation if a nacked message was delivered from the only queue that could have rejected it.
func (c *loadRun) checkRefused(queue int, n uint64) {
	marks := c.seen[queue].marks
	if len(c.queues) == 1 && c.sent[n]&(refused|astray) == refused && n < uint64(len(marks)) && marks[n]&delivered != 0 {
		c.judge.breaks(ruleRefused, "%s: message %d", c.queues[queue].name, n)
	}
}

// arrival is a delivered message.
type arrival struct {
	queue int
	n     uint64
	flag  bool   // redelivered
	rank  int    // priority: messages of another rank may overtake
	sole  uint64 // messages from this number on were sent while the queue had only this consumer; 0: not known
}

// checkDelivery checks a delivery against the rules.
func (c *loadRun) checkDelivery(a arrival) {
	name := c.queues[a.queue].name
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.n == 0 || a.n >= uint64(len(c.sent)) {
		c.judge.breaks(ruleStranger, "%s: message %d", name, a.n)
		return
	}
	s := c.seen[a.queue]
	for uint64(len(s.marks)) <= a.n {
		s.marks = append(s.marks, 0)
	}
	before := s.marks[a.n]
	switch {
	case c.copies:
		c.repeats += min(int(before&delivered), 1)
	case before&settled != 0:
		c.judge.breaks(ruleBack, "%s: message %d, flagged: %v", name, a.n, a.flag)
	case before&delivered != 0:
		if c.repeats++; !a.flag {
			c.judge.breaks(ruleFlag, "%s: message %d", name, a.n)
		}
	}
	s.marks[a.n] |= delivered
	if before&delivered == 0 {
		c.checkRefused(a.queue, a.n)
		c.checkOrder(s, name, a)
		c.noteGap(s, a)
	}
	if at := time.Duration(c.times[a.n]) * time.Microsecond; time.Since(c.judge.began) < at+c.wait-time.Millisecond {
		c.judge.breaks(ruleEarly, "%s: message %d after %v, not %v", name, a.n, time.Since(c.judge.began)-at, c.wait)
	}
}

// checkOrder checks the order of first-time deliveries.
func (c *loadRun) checkOrder(s *queueLog, name string, a arrival) {
	if a.flag || c.unordered {
		return
	}
	key := c.lifeOf(a.n)*priorities + a.rank
	if a.n <= s.high[key] {
		c.judge.breaks(ruleOrder, "%s: message %d behind %d", name, a.n, s.high[key])
		return
	}
	s.high[key] = a.n
}

// noteGap marks the predecessor of a message if that should have come first. A skipped message is requeued when its consumer leaves, so
// the other rules notice it only if no later fault ends that consumer.
func (c *loadRun) noteGap(s *queueLog, a arrival) {
	step := uint64(1)
	if c.priority {
		step = priorities
	}
	if c.unordered || s.doubt || a.sole == 0 || a.n < a.sole+step {
		return
	}
	if before := a.n - step; c.lifeOf(before) == c.lifeOf(a.n) && s.marks[before]&delivered == 0 {
		s.marks[before] |= skipped
	}
}

// lifeOf returns which connection of the producer sent a message.
func (c *loadRun) lifeOf(n uint64) int {
	life, _ := slices.BinarySearch(c.lives, n+1)
	return life
}

// upcoming returns the number that the next message will get.
func (c *loadRun) upcoming() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return uint64(len(c.sent))
}

// doubtConsumers records that a basic.consume got no answer.
func (c *loadRun) doubtConsumers(queue int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen[queue].doubt = true
}

// priorities is how many a load with priorities uses in turn.
const priorities = 6

// mark records what was done with deliveries.
func (c *loadRun) mark(queue int, list []uint64, m mark) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range list {
		if marks := c.seen[queue].marks; n < uint64(len(marks)) {
			if m == acked && marks[n]&acked == 0 && !c.automatic(queue) {
				c.taken++
			}
			marks[n] |= m
		}
	}
}

// forget records that a message was rejected without requeue: it may come again as a new one.
func (c *loadRun) forget(a arrival) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if marks := c.seen[a.queue].marks; a.n < uint64(len(marks)) {
		marks[a.n] &^= delivered
	}
}

// behindMost bounds the consumers' backlog, so that they can finish at the end.
const behindMost = 20_000

// behind reports whether the producer must pause for the consumers to catch up. The pause does not count as waiting for a confirm.
func (c *loadRun) behind() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	most := behindMost
	if c.consume == polling { // a round trip for each message
		most /= 40
	}
	queues := len(c.queues)
	if c.noAck != "" {
		queues--
	}
	if c.sure*queues-c.taken <= most {
		return false
	}
	c.last = time.Now()
	return true
}

// missing visits the messages that are confirmed but not acknowledged, and so must still be delivered.
func (c *loadRun) missing(visit func(queue int, n uint64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range c.seen {
		if c.automatic(i) {
			continue
		}
		for n, m := range c.sent {
			if m&confirmed != 0 && (n >= len(s.marks) || s.marks[n]&acked == 0) {
				visit(i, uint64(n))
			}
		}
	}
}

// rest returns how many messages must still be delivered.
func (c *loadRun) rest() (sum int) {
	if c.script != nil {
		return 0
	}
	c.missing(func(int, uint64) { sum++ })
	return sum
}

// close reports the undelivered messages as lost, and the confirmed ones that were skipped.
func (c *loadRun) close() {
	if c.script != nil {
		return
	}
	breaks := func(rule string, queue int, n uint64) {
		c.judge.breaks(rule, "%s: message %d, sent after %.3f s", c.queues[queue].name, n, float64(c.times[n])/1e6)
	}
	c.missing(func(queue int, n uint64) { breaks(ruleLost, queue, n) })
	for queue, s := range c.seen {
		for n, m := range s.marks {
			if m&skipped != 0 && c.sent[n]&confirmed != 0 {
				breaks(ruleGap, queue, uint64(n))
			}
		}
	}
}

func (c *loadRun) sums() (sent, ok, no, again int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.sent[1:] {
		if m&confirmed != 0 {
			ok++
		}
		if m&refused != 0 {
			no++
		}
	}
	return len(c.sent) - 1, ok, no, c.repeats
}

// waits returns how long the producer has had no confirm although it could be served, and whether it has stayed connected to a broken node.
func (c *loadRun) waits(b *broken) (d time.Duration, stays bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from := c.last
	if c.since.After(from) {
		from = c.since
	}
	if stays = slices.Contains(b.nodes, c.node) && c.since.Before(b.since); !stays && len(b.nodes) == 0 && b.since.After(from) {
		from = b.since // it may have stayed with the broken node
	}
	return time.Since(from), stays
}

// served returns the time of the latest confirm.
func (c *loadRun) served() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// connected returns the address that the producer last connected to.
func (c *loadRun) connected() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.node
}
