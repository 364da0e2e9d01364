// Package browse owns looking into queues without taking anything out of them.
//
//  1. Parse reads what somebody looks for; nothing is everything.
//  2. Search.Next asks the queue's group where its next messages lie, which is short work for the group, and reads them beside it.
//  3. It visits those that match, and stops when the visitor has enough, or the time is over. End says where to go on.
//
// Nothing is kept between two calls: whoever goes on hands in the place again, on whatever node.
package browse

import (
	"cmp"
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
	"github.com/warrenmq/warren/store/oplog"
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
	// Deleted tells that there are none because the queue is not there.
	Deleted bool
	// Unread counts the messages that were passed over because they are damaged, or their key is missing. Why is about the first of them.
	Unread int64
	Why    error

	opener *sealing.Opener
	picked *runs.Place // the only message that is looked at; nil: any
	missed runs.Place  // of the last message whose bytes were gone
}

// stretches is how many stretches a group is asked for at a time.
const stretches = 1000

// Next goes on until visit says no, the queue ends, or a message is behind it after the deadline. What has been visited is behind End. An error
// means that the group does not answer.
func (s *Search) Next(ctx context.Context, nowMs int64, deadline time.Time, visit func(*Message) bool) error {
	for going := true; going && !s.Done; {
		v, err := s.view(ctx)
		if err != nil {
			return err
		}
		again := false
		v.Each(func(at *queue.Stretch, record []byte, timeMs int64, failed error) bool {
			if again = s.misses(at.Place, failed); again {
				return false
			}
			going = s.look(at, record, timeMs, failed, nowMs, visit) && !time.Now().After(deadline) && ctx.Err() == nil
			return going
		})
		if going && !again {
			s.End, s.Done = v.End, !v.More
		}
	}
	return nil
}

// view returns the next messages.
func (s *Search) view(ctx context.Context) (group.View, error) {
	from := s.End
	v, err := asked(ctx, s, func(set *queue.Set) group.View { return s.Group.Look(set, s.Queue, from, stretches) })
	s.Deleted = v.Deleted
	return v, err
}

// misses reports whether the group has to be asked again about a message whose bytes are gone: only it knows whether that has left the queue, or
// lies elsewhere in a copy that was sent anew. One that is missed twice cannot be read.
func (s *Search) misses(at runs.Place, failed error) bool {
	if !errors.Is(failed, oplog.ErrGone) || s.missed == at {
		return false
	}
	s.missed = at
	return true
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
		s.End, s.picked = at, &at
		going := true
		err = s.Next(ctx, nowMs, deadline, func(m *Message) bool {
			going = visit(m)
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

// look visits a message if it can be read and matches, and tells whether to go on.
func (s *Search) look(at *queue.Stretch, record []byte, timeMs int64, failed error, nowMs int64, visit func(*Message) bool) bool {
	if s.Last != 0 && at.Index > s.Last || s.picked != nil && at.Place != *s.picked {
		s.Done = true
		return false
	}
	s.End = at.End()
	s.Looked++
	m := Message{Stretch: *at, CameMs: cmp.Or(at.Came, timeMs)}
	if s.opener == nil {
		s.opener = s.Keys.Opener()
	}
	if failed == nil {
		failed = s.opener.Parse(record, uint64(s.Queue), &m.Message)
	}
	if failed != nil {
		s.Unread, s.Why = s.Unread+1, cmp.Or(s.Why, failed)
		return true
	}
	return !s.Match.takes(&m, nowMs) || visit(&m)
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
