package main

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// mark is what is known of a message: of its publishing, and in each queue.
type mark uint8

const (
	confirmed mark = 1 << iota // it must be there
	refused                    // basic.nack: it must not be there
	delivered                  // it came, and may come again with the flag
	acked                      // its acknowledgement was sent: it may be gone, or come again
	settled                    // and the broker has answered something behind it: it must not come again
	astray                     // its connection broke before there was an answer: this copy may arrive whatever is said of the next
)

// course is the history of a load: its messages, by number, and what became of them in each of its queues.
type course struct {
	load
	judge   *judge
	seed    uint64
	where   func() string // an address to connect to
	ending  atomic.Bool   // nothing more is published
	offset  int64         // of a stream, to go on from; owner: its reader
	choices *rand.Rand    // owner: the workers
	cluster *cluster

	mu      sync.Mutex // guards what follows
	sent    []mark     // what the publisher was told; number 0 is none
	times   []int64    // when each was sent, microseconds since the beginning; for loads that wait
	lives   []uint64   // the first number of each connection of the producer
	seen    []*shelf   // one for each queue
	repeats int        // messages that came again
	sure    int        // messages that were confirmed,
	taken   int        // and acknowledgements, in all queues
	last    time.Time  // when something was confirmed
	node    string     // that the producer is connected to,
	since   time.Time  // and from when on
}

// shelf is what came out of a queue.
type shelf struct {
	marks []mark
	high  map[int]uint64 // the highest number that came for the first time, by life of the producer and order
}

func newCourse(l load, j *judge, seed uint64) *course {
	c := &course{load: l, judge: j, seed: seed, choices: rand.New(rand.NewPCG(seed, 4)), sent: make([]mark, 1), times: make([]int64, 1)}
	for range l.queues {
		c.seen = append(c.seen, &shelf{marks: make([]mark, 1), high: map[int]uint64{}})
	}
	return c
}

// live begins another connection of the producer.
func (c *course) live(node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.node, c.since = node, time.Now()
	c.lives = append(c.lives, uint64(len(c.sent)))
}

// send returns the number of the next message.
func (c *course) send() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent, c.times = append(c.sent, 0), append(c.times, time.Since(c.judge.began).Microseconds())
	return uint64(len(c.sent) - 1)
}

// answered notes what the publisher was told.
func (c *course) answered(n uint64, m mark) {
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
		c.unwanted(0, n)
	}
}

// resend notes that a message that was refused, or that nobody has answered for, is sent again.
func (c *course) resend(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent[n] &^= refused
}

// unwanted judges whether a message is in the only queue that could have refused it.
func (c *course) unwanted(queue int, n uint64) {
	marks := c.seen[queue].marks
	if len(c.queues) == 1 && c.sent[n]&(refused|astray) == refused && n < uint64(len(marks)) && marks[n]&delivered != 0 {
		c.judge.breaks(ruleRefused, "%s: message %d", c.queues[queue].name, n)
	}
}

// arrival is a message as it came.
type arrival struct {
	queue int
	n     uint64
	flag  bool // redelivered
	rank  int  // messages of another rank may overtake: priorities
}

// arrives judges a delivery.
func (c *course) arrives(a arrival) {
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
		c.unwanted(a.queue, a.n)
		c.order(s, name, a)
	}
	if at := time.Duration(c.times[a.n]) * time.Microsecond; time.Since(c.judge.began) < at+c.wait-time.Millisecond {
		c.judge.breaks(ruleEarly, "%s: message %d after %v, not %v", name, a.n, time.Since(c.judge.began)-at, c.wait)
	}
}

// order judges the order of what comes for the first time.
func (c *course) order(s *shelf, name string, a arrival) {
	if a.flag || c.unordered {
		return
	}
	life, _ := slices.BinarySearch(c.lives, a.n+1)
	key := life*ranks + a.rank
	if a.n <= s.high[key] {
		c.judge.breaks(ruleOrder, "%s: message %d behind %d", name, a.n, s.high[key])
		return
	}
	s.high[key] = a.n
}

// ranks is more priorities than there are.
const ranks = 256

// mark notes what was done with deliveries.
func (c *course) mark(queue int, list []uint64, m mark) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range list {
		if marks := c.seen[queue].marks; n < uint64(len(marks)) {
			if m == acked && marks[n]&acked == 0 {
				c.taken++
			}
			marks[n] |= m
		}
	}
}

// forget notes that a message was refused for good: it may come again as a new one.
func (c *course) forget(a arrival) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if marks := c.seen[a.queue].marks; a.n < uint64(len(marks)) {
		marks[a.n] &^= delivered
	}
}

// behindMost is how many messages the consumers may have left when more are published: they have to come to an end.
const behindMost = 20_000

// behind reports whether the consumers have to catch up first. Nobody waits for a confirm meanwhile.
func (c *course) behind() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sure*len(c.seen)-c.taken <= behindMost {
		return false
	}
	c.last = time.Now()
	return true
}

// missing visits the messages that must still come out of a queue: nobody has acknowledged them.
func (c *course) missing(visit func(queue int, n uint64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, s := range c.seen {
		for n, m := range c.sent {
			if m&confirmed != 0 && (n >= len(s.marks) || s.marks[n]&acked == 0) {
				visit(i, uint64(n))
			}
		}
	}
}

// rest is how many messages must still come.
func (c *course) rest() (sum int) {
	if c.script != nil {
		return 0
	}
	c.missing(func(int, uint64) { sum++ })
	return sum
}

// close judges what did not come.
func (c *course) close() {
	if c.script != nil {
		return
	}
	c.missing(func(queue int, n uint64) {
		c.judge.breaks(ruleLost, "%s: message %d, sent after %.3f s", c.queues[queue].name, n, float64(c.times[n])/1e6)
	})
}

func (c *course) sums() (sent, ok, no, again int) {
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

// waits tells how long the producer has had no confirm though it could be served, and whether it stays with a node that is broken now.
func (c *course) waits(b *broken) (d time.Duration, stays bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	from := c.last
	if c.since.After(from) {
		from = c.since
	}
	if stays = slices.Contains(b.nodes, c.node) && c.since.Before(b.since); !stays && len(b.nodes) == 0 && b.since.After(from) {
		from = b.since // it may have stayed
	}
	return time.Since(from), stays
}

// served is when something was confirmed last.
func (c *course) served() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// connected is the address that the producer has connected to last.
func (c *course) connected() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.node
}
