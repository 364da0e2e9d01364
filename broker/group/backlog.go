package group

import (
	"bytes"
	"container/heap"
	"errors"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/oplog"
)

// Deliveries whose bytes are not in memory, or whose session has no capacity, wait in the backlog. Only the effect is kept, and its bytes
// stay live in the log: the log is the buffer, however large the consumers' windows are.
//
//  1. sendEvent puts a delivery into its consumer's line; later events for that consumer queue up after it.
//  2. fetch reads the bytes in log order, so that an entry that serves many consumers is read once. It reads a little at a time, and the
//     log continues between rounds. Now and then every line has a turn, so that older messages do not starve newer ones.
//  3. A session without capacity is parked until its inbox wakes it. Sessions that wait for the connection to the same node take turns.

const (
	// fetchReads and fetchBytes bound a round of fetch.
	fetchReads = 64
	fetchBytes = 1 << 20
	// orderedRounds is how many rounds in pure log order follow for each round that a turn took. A turn may read an entry once more.
	orderedRounds = 3
	// orderedMax bounds the rounds between two turns, however long the last one took.
	orderedMax = 1024
	// readMs limits the duration of a round of reads. A read that misses the page cache may take milliseconds, and blocks the whole group.
	readMs = 3
	// copyBelow: reads shorter than this are copied, so that they do not keep a whole entry in memory.
	copyBelow = 64 << 10
)

// backlog is the sessions that wait for bytes. owner: the log's goroutine
type backlog struct {
	sessions  map[queue.SessionKey]*laggingSession
	lines     lines  // of sessions that are not parked
	fetching  bool   // a round of fetch is scheduled
	rereading bool   // a retry of stalled lines is scheduled
	turn      uint64 // lines of earlier turns come first: see planRound and TakeTurns
	share     int    // bytes that a line is served in this turn; at least one delivery
	ordered   int    // rounds until the next turn
}

// laggingSession is a session with deliveries that wait for their bytes.
type laggingSession struct {
	to     queue.SessionKey
	lines  map[uint32]*line // by consumer
	parked bool             // it has no capacity; its lines leave the heap
}

// line is the pending events of one consumer, in order.
type line struct {
	of       *laggingSession
	consumer uint32
	front    queue.Effect // the delivery whose bytes are read next
	rest     packedEffects
	listed   bool   // it is in the heap
	stalled  bool   // the last read of its front failed
	turn     uint64 // the turn in which it was created or last had its share
	served   int    // bytes since then; a short read counts as its part of a round
}

// lines is a heap of lines, ordered by turn and then by the log position of their next bytes.
type lines []*line

// The methods of heap.Interface.
func (h lines) Len() int      { return len(h) }
func (h lines) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h lines) Less(i, j int) bool {
	if h[i].turn != h[j].turn {
		return h[i].turn < h[j].turn
	}
	a, b := &h[i].front, &h[j].front
	return a.Index < b.Index || a.Index == b.Index && a.Offset < b.Offset
}
func (h *lines) Push(x any) {
	l := x.(*line)
	l.listed = true
	*h = append(*h, l)
}

func (h *lines) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	l.listed = false
	return l
}

// hasPayload reports whether an event of that kind carries records.
func hasPayload(kind queue.Kind) bool { return kind == queue.Deliver || kind == queue.Got }

// span returns the log range of a delivery's records, as the machine counts it for live bytes.
func span(e *queue.Effect) oplog.Span {
	return oplog.Span{Index: e.Index, Offset: e.Offset - runs.RecordGap, Length: e.Stride * e.Count}
}

// pin keeps the bytes of a pending event live in the log, and returns the event.
func (g *Group) pin(e Event) Event {
	if hasPayload(e.Kind) {
		g.log.Account(e.Index, int64(e.Stride)*int64(e.Count))
	}
	return e
}

func (g *Group) unpin(e *queue.Effect) {
	if hasPayload(e.Kind) {
		g.log.Account(e.Index, -int64(e.Stride)*int64(e.Count))
	}
}

// line returns the line in which an event must queue up, nil if there is none.
func (b *backlog) line(e *Event) *line {
	if e.Consumer == 0 {
		return nil
	}
	if s := b.sessions[e.To]; s != nil {
		return s.lines[e.Consumer]
	}
	return nil
}

// wait starts a line for the consumer of a pinned delivery.
func (g *Group) wait(e Event) {
	b := &g.backlog
	s := b.sessions[e.To]
	if s == nil {
		s = &laggingSession{to: e.To, lines: map[uint32]*line{}}
		if b.sessions == nil {
			b.sessions = map[queue.SessionKey]*laggingSession{}
		}
		b.sessions[e.To] = s
	}
	l := &line{of: s, consumer: e.Consumer, front: e.Effect, turn: b.turn}
	s.lines[e.Consumer] = l
	if !s.parked {
		heap.Push(&b.lines, l)
		g.fetchSoon()
	}
}

func (g *Group) fetchSoon() {
	if b := &g.backlog; !b.fetching && len(b.lines) > 0 {
		b.fetching = g.log.Do(g.fetch) == nil
	}
}

// ReadRound starts a round of reads on the goroutine that owns the machine. The returned function reports whether the round's time is up.
func (g *Group) ReadRound() (over func() bool) {
	ends := g.log.Now() + readMs
	return func() bool { return g.log.Now() >= ends }
}

// fetch reads and sends deliveries for the sessions that have capacity.
func (g *Group) fetch() {
	b := &g.backlog
	b.fetching = false
	over := g.ReadRound()
	for reads, size := 0, 0; len(b.lines) > 0 && reads < fetchReads && size < fetchBytes && (reads == 0 || !over()); reads++ {
		l := b.lines[0]
		if l.of.parked || !g.outgo.acceptsDeliveries(l.of.to, g) {
			l.of.parked = true
			heap.Pop(&b.lines)
			continue
		}
		if !g.outgo.room(l.of.to, g) {
			break // until the next round
		}
		e := l.front
		data, err := g.log.Read(records(&e))
		if e.Count > 1 && errors.Is(err, oplog.ErrGone) { // a packed entry may still have some of them
			e.Count = 1
			data, err = g.log.Read(records(&e))
		}
		if err == nil {
			g.outgo.add(Event{Effect: e, Group: g.ID, Data: bytesOf(data)})
			size += len(data)
			g.delivered()
		} else if !g.skip(&e, err) {
			g.stall(err)
			continue
		}
		l.stalled = false
		l.served += max(len(data), fetchBytes/fetchReads)
		g.unpin(&e)
		g.advance(l, e.Count)
	}
	g.outgo.send(g.inboxes)
	b.planRound()
	g.fetchSoon()
}

// planRound begins a new turn if lines still wait and log order has had its rounds. Each line then gets as much as one round reads.
func (b *backlog) planRound() {
	switch {
	case len(b.lines) == 0:
	case b.lines[0].turn < b.turn:
		b.ordered = min(b.ordered+orderedRounds, orderedMax)
	case b.ordered > 0:
		b.ordered--
	default:
		b.beginTurn(fetchBytes)
	}
}

func (b *backlog) beginTurn(share int) { b.turn, b.share, b.ordered = b.turn+1, share, orderedRounds }

// bytesOf copies short data, so that it does not keep a larger buffer alive.
func bytesOf(data []byte) []byte {
	if len(data) < copyBelow {
		return bytes.Clone(data)
	}
	return data
}

// advance moves the line on top of the heap past n messages of its front. After the last of them, it sends the events without a payload,
// up to the next one that has one.
func (g *Group) advance(l *line, n uint32) {
	if e := &l.front; n < e.Count {
		e.Number, e.Count, e.Offset = e.Number+uint64(n), e.Count-n, e.Offset+n*e.Stride
		if e.Stream {
			e.Ready += uint64(n)
		}
		heap.Fix(&g.backlog.lines, 0)
		return
	}
	for !l.rest.empty() {
		l.front = l.rest.pop()
		if hasPayload(l.front.Kind) {
			if b := &g.backlog; l.turn == b.turn || l.served >= b.share {
				l.turn, l.served = b.turn, 0
			}
			heap.Fix(&g.backlog.lines, 0)
			return
		}
		g.outgo.add(Event{Effect: l.front, Group: g.ID})
	}
	heap.Pop(&g.backlog.lines)
	s := l.of
	delete(s.lines, l.consumer)
	if len(s.lines) == 0 {
		delete(g.backlog.sessions, s.to)
	}
}

// HasRoom implements Waker.
func (g *Group) HasRoom(to queue.SessionKey) {
	_ = g.log.Do(func() { g.unpark(to) }) // a closed log has nothing to send
}

// TakeTurns is HasRoom for sessions that compete for shared capacity. The least recently served comes first: in pure log order, consumers
// of a backlog would starve consumers of new messages.
func (g *Group) TakeTurns(sessions []queue.SessionKey) {
	_ = g.log.Do(func() {
		g.backlog.beginTurn(0)
		for _, to := range sessions {
			g.unpark(to)
		}
	})
}

func (g *Group) unpark(to queue.SessionKey) {
	if s := g.backlog.sessions[to]; s != nil && s.parked {
		s.parked = false
		g.list(s)
	}
}

// list puts all lines of a session into the heap.
func (g *Group) list(s *laggingSession) {
	for _, l := range s.lines {
		if !l.listed {
			heap.Push(&g.backlog.lines, l)
		}
	}
	g.fetchSoon()
}

// forget drops all pending events, because another member leads now and sessions ask it for what they missed.
func (g *Group) forget() {
	g.waiting(g.unpin)
	g.backlog = backlog{fetching: g.backlog.fetching}
	g.held = map[queue.SessionKey]*hold{}
}

// waiting visits every pinned effect, and some without a payload.
func (g *Group) waiting(visit func(*queue.Effect)) {
	for _, s := range g.backlog.sessions {
		for _, l := range s.lines {
			visit(&l.front)
			l.rest.each(visit)
		}
	}
	for _, h := range g.held {
		for i := range h.events {
			visit(&h.events[i].Effect)
		}
	}
}

// live visits the spans that pending deliveries keep live.
func (g *Group) live(from, to uint64, visit func(oplog.Span)) {
	g.waiting(func(e *queue.Effect) {
		if hasPayload(e.Kind) && e.Index >= from && e.Index < to {
			visit(span(e))
		}
	})
}
