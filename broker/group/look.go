package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/broker/logs"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/oplog"
)

// ErrNoAnswer is returned by Asked.
var ErrNoAnswer = errors.New("a group does not answer")

// ErrResigned is an ErrNoAnswer from a member that has stopped leading. The next leader may be asked.
var ErrResigned = fmt.Errorf("%w: its leader has changed", ErrNoAnswer)

// askTime is how long a group has to answer, so that one without a leader does not block a request for ever.
const askTime = 5 * time.Second

// Asked runs f on the machine of a group as Group.Ask does, and waits for its result. It does not wait for a former leader to lead again.
func Asked[T any](ctx context.Context, g *Group, f func(*queue.Set) T) (value T, err error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	ask := func(read func(*queue.Set)) error {
		return g.log.Do(func() {
			if !g.leading && g.terms > 0 {
				giveUp(ErrResigned)
				return
			}
			g.whenCurrent(read)
		})
	}
	if value, err = asked(ctx, ask, f); errors.Is(context.Cause(ctx), ErrResigned) {
		return value, ErrResigned
	}
	return value, err
}

// AskedCopy is Asked for a copy that need not be the leader, and so may lack messages that the leader has confirmed.
func AskedCopy[T any](ctx context.Context, g *Group, f func(*queue.Set) T) (value T, err error) {
	return asked(ctx, g.Do, f)
}

func asked[T any](ctx context.Context, ask func(func(*queue.Set)) error, f func(*queue.Set) T) (value T, err error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answered := make(chan *logs.Bug, 1)
	var said T
	if err := ask(func(s *queue.Set) { answered <- logs.Catch(func() { said = f(s) }) }); err != nil {
		return value, err
	}
	select {
	case bug := <-answered:
		if bug != nil { // f only reads, so the machine is intact
			bug.Again()
		}
		return said, nil
	case <-ctx.Done():
		return value, ErrNoAnswer
	}
}

// View is a read-only view of some messages of a queue. Reading them takes no time on the group's goroutine.
type View struct {
	List    []Viewed
	End     runs.Place // just after the last of them
	More    bool       // others follow
	Deleted bool       // the group has no such queue
	aside   oplog.Reader
}

// Viewed is a stretch of messages, with their length-prefixed records if these were in memory.
type Viewed struct {
	queue.Stretch
	records []byte
	timeMs  int64
}

// viewMax is how many bytes of records a View may hold, not counting its last stretch.
const viewMax = 4 << 20

// Look returns messages of a queue from a place on, in arrival order. Only on the goroutine that owns the machine, where it takes some
// microseconds: View.Each does the disk reads.
func (g *Group) Look(s *queue.Set, id queue.ID, from runs.Place, most int) View {
	v := View{aside: g.log.Reader(), End: from}
	list, more := s.Look(id, from, most)
	_, there := s.Config(id)
	v.More, v.Deleted = more, !there
	for i, held := 0, 0; i < len(list); i++ {
		if held > viewMax {
			v.More = true
			break
		}
		one := Viewed{Stretch: list[i]}
		if data, near := g.log.Near(one.span()); near {
			one.records = data
			held += len(data)
			if v.aside != nil {
				one.timeMs = g.arrival(one.Index)
			}
		}
		v.List, v.End = append(v.List, one), one.End()
	}
	return v
}

// arrival is the log time of an entry in memory, 0 if its head is not there any more.
func (g *Group) arrival(index uint64) int64 {
	return oplog.TimeOf(func(offset, length uint32) ([]byte, error) {
		head, near := g.log.Near(oplog.Span{Index: index, Offset: offset, Length: length})
		if !near {
			return nil, oplog.ErrGone
		}
		return head, nil
	})
}

// InMemory reports whether visiting these messages reads nothing from the disk.
func (s *Viewed) InMemory() bool { return s.records != nil }

func (s *Viewed) span() oplog.Span {
	return oplog.Span{Index: s.Index, Offset: s.Offset, Length: s.Stride*s.Count - runs.RecordGap}
}

// Each visits the messages one by one until visit returns false, with their records and the log time of their arrival, 0 if unknown. For an
// unreadable message visit gets an error instead of the record: oplog.ErrGone if it has left the queue in the meantime, or this copy was
// replaced.
func (v *View) Each(visit func(m *queue.Stretch, record []byte, timeMs int64, failed error) bool) {
	for i := range v.List {
		one := &v.List[i]
		var failed error
		if one.records == nil {
			one.records, one.timeMs, failed = v.read(one.span())
		}
		singly := one.Count > 1 && errors.Is(failed, oplog.ErrGone) // a packed entry may still have some of them
		for at := uint32(0); one.Count > 0; one.Skip(1) {
			m := one.Stretch
			m.Count = 1
			var record []byte
			if singly {
				record, one.timeMs, failed = v.read((&Viewed{Stretch: m}).span())
			} else if failed == nil {
				record = one.records[at:][:one.Stride-runs.RecordGap]
			}
			if !visit(&m, record, one.timeMs, failed) {
				return
			}
			at += one.Stride
		}
		one.records = nil
	}
}

func (v *View) read(s oplog.Span) ([]byte, int64, error) {
	if v.aside == nil {
		return nil, 0, oplog.ErrGone
	}
	return v.aside(s)
}
