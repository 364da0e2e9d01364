// Package browse owns looking into queues without taking anything out of them.
//
//  1. Parse reads what somebody looks for; nothing is everything.
//  2. Search.Next asks the queue's group where its next messages lie, which is short work for the group, and reads them beside it.
//  3. It visits those that match, and stops when the visitor has enough, or the time is over. End says where to go on.
//
// Nothing is kept between two calls: whoever goes on hands in the place again, on whatever node.
package browse

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/broker/sealing"
)

// Message is a message of a queue as somebody sees it who looks for it. Its bytes are borrowed until the visitor returns.
type Message struct {
	queue.Stretch // of one
	message.Message
	CameMs int64 // when it came into the queue, in milliseconds since the epoch; 0: nobody knows
}

// Search is a way through a queue, from its oldest message to its newest.
type Search struct {
	Group *group.Group
	// Follows tells that the group is not led here.
	Follows bool
	Queue   queue.ID
	Match   *Match // nil: everything
	// Keys are of the queue's vhost. nil: it is not encrypted.
	Keys *sealing.VHost
	// Last is the entry of the newest message that is looked at. 0: there is no such bound.
	Last uint64
	// End is where to go on.
	End runs.Place
	// Looked counts the messages that were looked at.
	Looked int64
	// Done tells that there are no more.
	Done bool

	opener *sealing.Opener
}

// stretches is how many stretches a group is asked for at a time.
const stretches = 1000

// Next goes on until visit says no, the queue ends, or a stretch is behind it after the deadline. What has been visited is behind End. An error
// means that the group does not answer, or that something cannot be read; End is behind that.
func (s *Search) Next(ctx context.Context, nowMs int64, deadline time.Time, visit func(*Message) bool) error {
	for !s.Done {
		from := s.End
		v, err := asked(ctx, s, func(set *queue.Set) group.View { return s.Group.Look(set, s.Queue, from, stretches) })
		if err != nil {
			return err
		}
		going, late := true, false
		failed := v.Each(func(at *queue.Stretch, record []byte, timeMs int64) bool {
			going, err = s.look(at, record, timeMs, nowMs, visit)
			late = time.Now().After(deadline) || ctx.Err() != nil
			return going && !late
		})
		if going && !late {
			s.End, s.Done = v.End, !v.More
		}
		if failed != nil || !going || late {
			return errors.Join(failed, err)
		}
	}
	return nil
}

// asked is what the group's copy says.
func asked[T any](ctx context.Context, s *Search, f func(*queue.Set) T) (T, error) {
	if s.Follows {
		return group.AskedCopy(ctx, s.Group, f)
	}
	return group.Asked(ctx, s.Group, f)
}

// Pick visits single messages, that were named in the order of the queue, as Next does; without names it is Next. Those that lie before End are
// passed over.
func (s *Search) Pick(ctx context.Context, nowMs int64, deadline time.Time, names []string, visit func(*Message) bool) error {
	if len(names) == 0 {
		return s.Next(ctx, nowMs, deadline, visit)
	}
	for _, name := range names {
		at, err := PlaceOf(name)
		if err != nil || at.Compare(s.End) < 0 {
			continue
		}
		s.End = at
		going := true
		err = s.Next(ctx, nowMs, deadline, func(m *Message) bool {
			going = m.Place != at || visit(m)
			return false
		})
		if err != nil {
			return err
		}
		if s.End, s.Done = (runs.Place{Index: at.Index, Offset: at.Offset + 1}), false; !going {
			return nil
		}
	}
	s.Done = true
	return nil
}

// look visits a message if it matches. An error means that its key is missing.
func (s *Search) look(at *queue.Stretch, record []byte, timeMs, nowMs int64, visit func(*Message) bool) (going bool, err error) {
	if s.Last != 0 && at.Index > s.Last {
		s.Done = true
		return false, nil
	}
	s.End = at.End()
	s.Looked++
	m := Message{Stretch: *at, CameMs: timeMs}
	if at.Came != 0 {
		m.CameMs = at.Came
	}
	if s.opener == nil {
		s.opener = s.Keys.Opener()
	}
	if err = s.opener.Parse(record, uint64(s.Queue), &m.Message); err != nil && !sealing.Damaged(err) {
		return false, err
	}
	if err != nil || !s.Match.takes(&m, nowMs) {
		return true, nil // what is no message is damaged: nobody can be shown it
	}
	return visit(&m), nil
}

// Name writes a place for clients, who hand it back.
func Name(p runs.Place) string { return fmt.Sprintf("%d-%d", p.Index, p.Offset) }

// PlaceOf reads what Name wrote.
func PlaceOf(name string) (p runs.Place, err error) {
	index, offset, _ := strings.Cut(name, "-")
	p.Index, err = strconv.ParseUint(index, 10, 64)
	at, wrong := strconv.ParseUint(offset, 10, 32)
	p.Offset = uint32(at)
	if err != nil || wrong != nil {
		return runs.Place{}, fmt.Errorf("%q is no place in a queue: they look like 1234-56, and come from an answer", name)
	}
	return p, nil
}

// SeekOffset begins at an offset of a stream, or at its oldest message if that is newer.
func (s *Search) SeekOffset(ctx context.Context, offset uint64) error {
	return s.seek(ctx, func(set *queue.Set) (runs.Place, bool) { return set.PlaceAt(s.Queue, offset) })
}

// SeekTime begins at the first message of a stream that came at a time, in milliseconds since the epoch, or later.
func (s *Search) SeekTime(ctx context.Context, timeMs int64) error {
	return s.seek(ctx, func(set *queue.Set) (runs.Place, bool) { return set.PlaceSince(s.Queue, timeMs) })
}

func (s *Search) seek(ctx context.Context, find func(*queue.Set) (runs.Place, bool)) error {
	type found struct {
		at    runs.Place
		there bool
	}
	f, err := asked(ctx, s, func(set *queue.Set) (f found) {
		f.at, f.there = find(set)
		return f
	})
	s.End, s.Done = f.at, !f.there
	return err
}

// Skip passes over the next n messages without reading them.
func (s *Search) Skip(ctx context.Context, n int64) error {
	type page struct {
		list []queue.Stretch
		more bool
	}
	for n > 0 && !s.Done {
		from := s.End
		p, err := asked(ctx, s, func(set *queue.Set) (p page) {
			p.list, p.more = set.Look(s.Queue, from, stretches)
			return p
		})
		if err != nil {
			return err
		}
		for i := 0; i < len(p.list) && n > 0; i++ {
			one := &p.list[i]
			passed := min(n, int64(one.Count))
			one.Skip(uint32(passed))
			s.End, n = one.Place, n-passed
		}
		s.Done = n > 0 && !p.more
	}
	return nil
}
