package queue

import (
	"slices"

	"github.com/warrenmq/warren/broker/queue/runs"
)

// State is the current state of a message in its queue.
type State uint8

// States of a message.
const (
	StateReady   State = iota
	StateUnacked       // delivered to a consumer and not yet settled
	StateDelayed       // delayed until it is due
)

// String returns the state's display name.
func (s State) String() string { return [...]string{"ready", "unacked", "delayed"}[s] }

// Stretch is messages of a queue that are adjacent in the log and that the queue treats alike.
type Stretch struct {
	runs.Place
	Stride, Count uint32 // from one record to the next, and how many there are
	State         State
	Redelivered   bool   // the next delivery is marked redelivered
	Priority      uint8  // effective priority in this queue
	Deliveries    uint32 // failed deliveries
	Expires       int64  // log time, in milliseconds. 0: never
	Due           int64  // log time until which they are delayed
	Holder        ConsumerKey
	Channel       uint16
	Tag           string // of the consumer that holds them, since the log time Since
	Since         int64
	Number        uint64 // in a stream, the offset of the first; it arrived at the log time Came
	Came          int64
}

// InStream reports whether the messages have a Number.
func (s *Stretch) InStream() bool { return s.Came != 0 }

// End is the place just after the stretch.
func (s *Stretch) End() runs.Place {
	return runs.Place{Index: s.Index, Offset: s.Offset + s.Stride*s.Count}
}

// Skip cuts off the first n messages.
func (s *Stretch) Skip(n uint32) {
	s.Offset += n * s.Stride
	s.Count -= n
	s.Number += uint64(n)
}

// Look returns up to most stretches of a queue's messages, starting at a place, in arrival order. It changes nothing. Messages in the
// outbox are not included. more reports that others follow.
func (s *Set) Look(id ID, from runs.Place, most int) (list []Stretch, more bool) {
	q := s.live(id)
	if q == nil {
		return nil, false
	}
	l := &stretchCollector{from: from, most: most, skipped: s.skipped, eraBegan: s.eraBegan}
	if q.config.Type == Stream {
		q.stream.Look(from.Index, func(r *runs.Run, offset uint64) bool {
			return l.add(Stretch{Place: r.Place(), Stride: r.Stride, Count: r.Count, Number: offset, Came: r.Expires})
		})
		return l.end()
	}
	for p := q.lanes.Top(); p >= 0; p = q.lanes.Below(p) {
		q.lanes.List[p].Look(from.Index, func(r *runs.Run) bool { return l.add(stretchOf(r)) })
	}
	q.returned.Each(func(r *runs.Run) { l.add(stretchOf(r)) })
	q.waiting.Each(func(r *runs.Run) {
		held := stretchOf(r)
		held.State = StateDelayed
		l.add(held)
	})
	for _, c := range slices.Concat(q.consumers, q.detached) {
		c.look(l)
	}
	return l.end()
}

// PlaceAt returns the place of an offset in a stream, or of the oldest message if that is newer; ok is false if the stream has not reached the offset yet.
func (s *Set) PlaceAt(id ID, offset uint64) (at runs.Place, ok bool) {
	q := s.live(id)
	if q == nil {
		return at, false
	}
	r, ok := q.stream.At(max(offset, q.stream.First()))
	return r.Place(), ok
}

// PlaceSince returns the place of the first message of a stream that came at a time or later; ok is false if there is none yet.
func (s *Set) PlaceSince(id ID, timeMs int64) (at runs.Place, ok bool) {
	q := s.live(id)
	if q == nil {
		return at, false
	}
	return s.PlaceAt(id, q.stream.Since(s.fromSystemTime(timeMs)))
}

func stretchOf(r *runs.Run) Stretch {
	return Stretch{
		Place: r.Place(), Stride: r.Stride, Count: r.Count, Redelivered: r.Flags&runs.Redelivered != 0,
		Priority: r.Priority, Deliveries: r.Deliveries, Expires: r.Expires, Due: r.Due,
	}
}

// look adds the consumer's unacked messages.
func (c *consumer) look(l *stretchCollector) {
	c.unacked.Each(func(h *runs.Chunk[deliveryTime]) {
		h.Item.Select(h.Open, func(r runs.Run) {
			held := stretchOf(&r)
			held.State, held.Holder, held.Channel, held.Tag, held.Since = StateUnacked, *c.key(), c.channel, c.tag, int64(h.Item.Note)
			l.add(held)
		})
	})
}

// stretchCollector keeps the first stretches from a place on, in whatever order they are added.
type stretchCollector struct {
	from     runs.Place
	most     int
	skipped  int64  // see lag.go
	eraBegan uint64 // see Era
	list     []Stretch
	last     runs.Place // of the last stretch kept, if cut
	cut      bool       // some were left out
}

// add adds a stretch, and reports whether one later in the log could still be kept.
func (l *stretchCollector) add(s Stretch) bool {
	s.Redelivered = s.Redelivered || s.Index < l.eraBegan && !s.InStream()
	if l.cut && s.Compare(l.last) > 0 {
		return false
	}
	if s.Index < l.from.Index {
		return true
	}
	if s.Index == l.from.Index && s.Offset < l.from.Offset {
		n := (l.from.Offset - s.Offset + s.Stride - 1) / s.Stride
		if n >= s.Count {
			return true
		}
		s.Skip(n)
	}
	for _, at := range [...]*int64{&s.Expires, &s.Due, &s.Since, &s.Came} {
		if *at != 0 {
			*at += l.skipped
		}
	}
	l.list = append(l.list, s)
	if len(l.list) == 2*l.most {
		l.trim()
	}
	return true
}

func (l *stretchCollector) trim() {
	slices.SortFunc(l.list, func(a, b Stretch) int { return a.Compare(b.Place) })
	if len(l.list) > l.most {
		l.list, l.cut = l.list[:l.most], true
		l.last = l.list[l.most-1].Place
	}
}

func (l *stretchCollector) end() (list []Stretch, more bool) {
	l.trim()
	return l.list, l.cut
}
