// Package browse reads the messages of queues without removing them.
//
//  1. Parse reads a filter; an empty one matches everything.
//  2. Search.Next asks the queue's group for the places of the next messages, which is cheap for the group, and reads them outside the group's goroutine.
//  3. It visits those that match, and stops when the visitor has enough or the time is up. End is where to continue.
//
// No state is kept between two calls: the client passes the place again to continue, on any node.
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

// Message is a message of a queue as a browser sees it. Its bytes are borrowed until the visitor returns.
type Message struct {
	queue.Stretch // with a Count of 1
	message.Message
	CameMs int64 // when it entered the queue, in milliseconds since the epoch; 0: unknown
}

// Search is a scan of a queue, from its oldest message to its newest.
type Search struct {
	Group *group.Group
	// Follows is set if the group is not led here.
	Follows bool
	Queue   queue.ID
	Match   *Match // nil: everything
	// Keys are of the queue's vhost. nil: it is not encrypted.
	Keys *sealing.VHost
	// Last is the entry of the newest message to examine. 0: no limit.
	Last uint64
	// End is where to continue.
	End runs.Place
	// Looked counts the messages that were examined.
	Looked int64
	// Done reports that there are no more messages.
	Done bool
	// Deleted reports that there are none because the queue does not exist.
	Deleted bool
	// Unread counts the messages that were skipped because they are damaged or their key is missing. Why is the error of the first.
	Unread int64
	Why    error

	opener *sealing.Opener
	picked *runs.Place // the only message to examine; nil: any
	missed runs.Place  // of the last message whose bytes were gone
}

// stretches is how many stretches a group is asked for at a time.
const stretches = 1000

// Next continues until visit returns false, the queue ends, or a message is finished after the deadline. All visited messages are before
// End. An error means that the group does not answer, or that the next message must be read from another member.
func (s *Search) Next(ctx context.Context, nowMs int64, deadline time.Time, visit func(*Message) bool) error {
	for going := true; going && !s.Done; {
		v, err := s.view(ctx)
		if err != nil {
			return err
		}
		again := false
		v.Each(func(at *queue.Stretch, record []byte, timeMs int64, failed error) bool {
			if failed != nil && !group.Serves(s.Group.Damage()) {
				err = failed
				return false
			}
			if again = s.misses(at.Place, failed); again {
				return false
			}
			going = s.look(at, record, timeMs, failed, nowMs, visit) && !time.Now().After(deadline) && ctx.Err() == nil
			return going
		})
		if err != nil {
			return err
		}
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

// misses reports whether the group must be asked again about a message whose bytes are gone. Only the group knows whether it has left the
// queue, or is stored elsewhere in a replaced copy. A message that is missed twice is unreadable.
func (s *Search) misses(at runs.Place, failed error) bool {
	if !errors.Is(failed, oplog.ErrGone) || s.missed == at {
		return false
	}
	s.missed = at
	return true
}

// asked runs f on the group's machine: the leader's, or a follower's if Follows is set.
func asked[T any](ctx context.Context, s *Search, f func(*queue.Set) T) (T, error) {
	if s.Follows {
		return group.AskedCopy(ctx, s.Group, f)
	}
	return group.Asked(ctx, s.Group, f)
}

// Pick is Next for individually named messages, whose names must be in queue order; without names it is Next. Messages before End are skipped.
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

// look visits a message if it is readable and matches, and reports whether to continue.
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

// Name formats a place for clients, which pass it back.
func Name(p runs.Place) string { return fmt.Sprintf("%d-%d", p.Index, p.Offset) }

// PlaceOf parses the result of Name.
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

// Skip skips the next n messages without reading them.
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
