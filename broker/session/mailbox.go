package session

import (
	"bytes"
	"slices"
	"sync"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
)

// mailbox is the writer's work queue: orders from the reader and events from groups. Posting never blocks a group. Events are bounded by
// credit, and orders by blocking the reader.
type mailbox struct {
	wake chan struct{} // capacity 1
	pool *limits.Pool  // shared by all mailboxes: bytes of deliveries

	mu             sync.Mutex // guards what follows
	less           *sync.Cond
	orders         []order
	bytes          int // that the orders carry for the client
	replies        int // orders that carry a direct reply
	replyBytes     int // that these carry, apart from bytes
	events         []group.Event
	carried        int  // bytes that the events carry
	entries        int  // that these bytes came from
	load           int  // what they take of the pool: these bytes, and eventBytes each
	taken          int  // the same, for the events that the writer has taken
	publishAnswers int  // events that answer a publish
	owed           int  // replies that the writer cannot send yet
	trimmed        bool // see trim
	closed         bool

	sleepers []waitingGroup
}

// waitingGroup is a group that has deliveries for a session whose mailbox is full.
type waitingGroup struct {
	group group.Waker
	to    queue.SessionKey
}

// order is work for the writer, from the reader or any other goroutine: acks to settle, confirms to send, or a function to run.
type order struct {
	acks     []ack
	do       func(*writer)
	unrouted unroutedSpan

	bytes    int           // that do carries for the client
	lazy     bool          // do calls writer.hasten itself, if it needs to
	passable bool          // acks that were posted later may be settled first
	early    func(*writer) // or they may after this, which writes nothing
	channel  uint16        // or those of all other channels may; 0: none
}

// unroutedSpan is consecutive messages that went to no queue, so their confirms need no group's answer.
type unroutedSpan struct {
	channel uint16
	first   uint64
	count   uint32
}

// ordersMax is how many orders may be pending before the reader stops reading. It applies backpressure to a client that sends requests
// without reading the replies.
const ordersMax = 4096

// orderBytesMax is how many bytes of returned messages the pending orders may carry before the reader stops reading.
const orderBytesMax = 1 << 20

// answersMax is how many confirm and nack events may be pending before the reader stops reading. It applies backpressure to a client that
// publishes without reading its confirms.
const answersMax = 1 << 14

// owedMax is how many replies may queue behind a pending one before the reader stops reading: a stalled disk must not exhaust memory.
const owedMax = 1 << 13

// loadMax is how many bytes the pending events may carry before groups withhold deliveries. A consumer that does not read is sent the rest
// later, from the log.
const loadMax = 1 << 20

// eventBytes is about the size of an event itself, which is more than that of a short message.
const eventBytes = 128

// An event's bytes pin their whole entry in memory. Behind those of many entries, an event is likely to wait too, so short bytes are copied.
const (
	copyBehind = 16
	copyBelow  = 16 << 10
)

// mailboxCapMax is the largest capacity, in orders, that an empty mailbox retains.
const mailboxCapMax = 1 << 14

func (b *mailbox) init() {
	b.wake = make(chan struct{}, 1)
	b.less = sync.NewCond(&b.mu)
}

// order posts one order that is not part of the sequence of the client's frames.
func (b *mailbox) order(do func(*writer)) { b.add(order{do: do, passable: true}) }

func (b *mailbox) add(o order) {
	b.mu.Lock()
	b.orders = append(b.orders, o)
	b.mu.Unlock()
	b.signal()
}

// trim gives up the room for orders, also that of the list which the writer returns next.
func (b *mailbox) trim() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.orders, b.trimmed = append([]order(nil), b.orders...), true
}

// repliesMax and replyBytesMax bound the direct replies that are pending.
const (
	repliesMax    = 1 << 16
	replyBytesMax = 64 << 20
)

// orderReply posts an order that carries a direct reply, unless too many are pending. Replies never stop the reader: a requester may send
// all its requests before it reads.
func (b *mailbox) orderReply(do func(*writer), bytes int) bool {
	defer b.signal()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.replies >= repliesMax || b.replyBytes >= replyBytesMax {
		return false
	}
	b.orders = append(b.orders, order{do: do, passable: true})
	b.replies, b.replyBytes = b.replies+1, b.replyBytes+bytes
	return true
}

// post posts the reader's orders. While the mailbox is full it blocks, inside await.
func (b *mailbox) post(orders []order, await func(wait func())) {
	b.mu.Lock()
	if b.full() {
		await(func() {
			for b.full() && !b.closed {
				b.less.Wait()
			}
		})
	}
	b.orders = append(b.orders, orders...)
	for i := range orders {
		b.bytes += orders[i].bytes
	}
	b.mu.Unlock()
	if len(orders) > 0 {
		b.signal()
	}
}

func (b *mailbox) full() bool {
	return len(b.orders)-b.replies > ordersMax || b.bytes > orderBytesMax || b.publishAnswers > answersMax || b.owed > owedMax
}

// postEvents posts a group's events. A confirm that continues the previous event's range from the same group is merged into it.
func (b *mailbox) postEvents(events []group.Event) {
	b.mu.Lock()
	before := b.load
	var last *group.Event // with bytes
	b.events = group.GrowEvents(b.events, len(events))
	for i := range events {
		if n := len(b.events); n > 0 && joins(&b.events[n-1], &events[i]) {
			b.events[n-1].Count += events[i].Count
			continue
		}
		b.events = append(b.events, events[i])
		if len(events[i].Data) > 0 {
			b.hold(&b.events[len(b.events)-1], last)
			last = &events[i]
		}
		if kind := events[i].Kind; kind == queue.Confirm || kind == queue.Refuse {
			b.publishAnswers++
		}
	}
	if b.closed {
		b.load = before // the writer will never take them
	}
	b.pool.Add(b.load - before)
	b.mu.Unlock()
	b.signal()
}

// hold counts the bytes of an event, and copies them if they would pin one entry too many. last was posted with it, or is nil.
func (b *mailbox) hold(e, last *group.Event) {
	b.carried += len(e.Data)
	b.load += len(e.Data) + eventBytes
	if last == nil || last.Group != e.Group || last.Index != e.Index {
		b.entries++
	}
	if b.entries > copyBehind && len(e.Data) < copyBelow {
		e.Data = bytes.Clone(e.Data)
	}
}

// room reports whether the mailbox accepts more deliveries. If not, s is woken when it does. When many clients do not read, each gets less space.
func (b *mailbox) room(s waitingGroup) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.carried < loadMax && b.load+b.taken <= b.pool.Left() || b.load+b.taken == 0 || b.closed {
		return true
	}
	if !slices.Contains(b.sleepers, s) {
		b.sleepers = append(b.sleepers, s)
	}
	return false
}

func wake(sleepers []waitingGroup) {
	for _, s := range sleepers {
		s.group.HasRoom(s.to)
	}
}

func joins(last, next *group.Event) bool {
	return last.Kind == queue.Confirm && next.Kind == queue.Confirm && last.Group == next.Group && last.Channel == next.Channel && last.To == next.To &&
		last.Number+uint64(last.Count) == next.Number
}

// firstUnpassable returns the first order that has acks, or that no ack may pass, its index, and the channels whose acks must wait for an
// order before it. An order that is returned with early is passable from then on. The writer must not take orders until the caller has
// handled it.
func (b *mailbox) firstUnpassable() (at int, first order, waiting []uint16) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.orders {
		switch o := &b.orders[i]; {
		case len(o.acks) > 0:
			return i, *o, waiting
		case o.do == nil || o.passable:
		case o.channel != 0:
			waiting = append(waiting, o.channel)
		case o.early != nil && len(waiting) == 0: // a cancel that passed a consume could end an auto-delete queue
			o.passable = true
			return i, *o, nil
		default:
			return 0, order{}, nil
		}
	}
	return 0, order{}, nil
}

// dropAcks removes the first n acks of an order.
func (b *mailbox) dropAcks(at, n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.orders[at].acks = b.orders[at].acks[n:]; len(b.orders[at].acks) == 0 {
		b.orders = slices.Delete(b.orders, at, at+1)
	}
}

// hasAcks reports whether any order has acks.
func (b *mailbox) hasAcks() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.orders, func(o order) bool { return len(o.acks) > 0 })
}

func (b *mailbox) signal() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// take swaps the pending orders and events for two empty slices. owed is the writer's current weight of pending replies.
func (b *mailbox) take(orders []order, events []group.Event, owed int) ([]order, []group.Event) {
	b.mu.Lock()
	if cap(orders) > mailboxCapMax || b.trimmed {
		orders, b.trimmed = nil, false
	}
	if b.full() {
		b.less.Broadcast()
	}
	orders, b.orders = b.orders, orders[:0]
	events, b.events = b.events, group.EmptyEvents(events)
	b.pool.Add(-b.taken)
	b.taken = b.load
	b.bytes, b.load, b.publishAnswers, b.owed = 0, 0, 0, owed
	b.carried, b.entries, b.replies, b.replyBytes = 0, 0, 0, 0
	sleepers := b.sleepers
	b.sleepers = nil
	b.mu.Unlock()
	wake(sleepers)
	return orders, events
}

// close wakes all waiters and prevents further waiting.
func (b *mailbox) close() {
	b.mu.Lock()
	b.closed = true
	b.pool.Add(-b.load - b.taken)
	b.load, b.taken = 0, 0
	b.less.Broadcast()
	sleepers := b.sleepers
	b.sleepers = nil
	b.mu.Unlock()
	wake(sleepers)
}
