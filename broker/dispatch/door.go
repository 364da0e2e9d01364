package dispatch

import (
	"errors"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
	"github.com/warrenmq/warren/store/scratch"
)

// Handle is where batches for a group are submitted.
type Handle interface {
	// Propose submits a batch. With ErrRefused nothing was accepted, with ErrUnpublished everything but the messages.
	Propose(b oplog.Batch) error
	// Share is how many bytes one session may have in flight to the group before it waits: at most Window, or Unbounded if no session is to
	// wait. It may change.
	Share() int
}

// Unshared is a Handle of a group whose log is on this node.
type Unshared struct {
	// Group takes the batches.
	Group interface{ Propose(b oplog.Batch) error }
	// Flight is the bytes that all sessions together have in flight to the group. Nil: they are not counted, and each session has its whole Window.
	Flight *limits.Pool
	// Keeps means that the log keeps the bytes of its batches, and makes no copy.
	Keeps bool
}

// Propose implements Handle.
func (w Unshared) Propose(b oplog.Batch) error { return w.Group.Propose(b) }

// Share implements Handle.
func (w Unshared) Share() int { return min(Window, w.Flight.Left()) }

// ErrRefused is returned for a batch that does not reach its group. None of it ever takes effect, and those who wait for its answers are
// answered separately. The next batch reuses its number.
var ErrRefused = errors.New("the group takes nothing at the moment")

// ErrUnpublished is returned for a batch whose messages do not reach the group. Its other commands do.
var ErrUnpublished = errors.New("the group takes no messages at the moment")

// Groups finds the groups. It is safe for concurrent use.
type Groups interface {
	// Handle returns the handle of a group, or an error that explains why there is none.
	Handle(group uint64) (Handle, error)
}

// Door gathers the commands of one session for each group, and submits them as numbered batches, one burst at a time. It is owned by one
// goroutine, except for Answered, Lost, LetGo, Await, Behind, Visited and Close.
type Door struct {
	key    queue.SessionKey
	groups Groups
	links  map[uint64]*Backend
	list   []*Backend // the values of links
	open   []*Backend // with commands in their batch
	copies int        // the messages in these, counted once for each of their queues
	spread int        // of these messages but the first: see queue.Batch.Spread
	long   bool       // one of these is full with a long body
	unsent unsent

	account queue.Account // that pays
	counts  func() bool   // reports whether groups count its usage; nil: they do not

	mu     sync.Mutex // guards what follows
	room   *sync.Cond
	used   int // submitted bytes that are not applied yet, and that the session waits for
	closed bool
}

// appliedWaiter is a callback that waits until a batch is applied.
type appliedWaiter struct {
	seq uint64
	do  func(applied bool)
}

// Window is how many bytes a session may have in flight before it waits. It bounds the batches that queue up in the logs. When many
// sessions share a group, their shares are smaller.
const Window = 4 << 20

// Unbounded is the Share of a group that has been leaderless for too long: sessions do not wait for the batches that it still accepts.
const Unbounded = math.MaxInt

// NewDoor makes a door for a session.
func NewDoor(key queue.SessionKey, groups Groups) *Door {
	d := &Door{key: key, groups: groups, links: map[uint64]*Backend{}}
	d.room = sync.NewCond(&d.mu)
	return d
}

// Key is the session whose commands these are.
func (d *Door) Key() queue.SessionKey { return d.key }

// Backend returns the session's Backend for a group, with an open batch.
func (d *Door) Backend(group uint64) (*Backend, error) {
	if n := len(d.open); n > 0 && d.open[n-1].group == group && d.open[n-1].open {
		return d.open[n-1], nil
	}
	l := d.links[group]
	if l == nil {
		handle, err := d.groups.Handle(group)
		if err != nil {
			return nil, err
		}
		l = &Backend{group: group, handle: handle}
		if whole, is := handle.(Unshared); is {
			l.flight, l.copied = whole.Flight, !whole.Keeps
		}
		d.mu.Lock() // Answered reads these too
		d.links[group] = l
		d.list = append(d.list, l)
		d.mu.Unlock()
	}
	if !l.open {
		d.begin(l)
	}
	return l, nil
}

// begin opens the batch of a group.
func (d *Door) begin(l *Backend) {
	l.open = true
	if l.batch.Bare() && l.usual >= lendFrom {
		l.batch.Lend(scratch.Get(l.usual))
	}
	d.open = append(d.open, l)
	d.identify(l)
}

// Hasten declares that a client waits for all commands so far, including those of DoLeniently, to be on disk. It takes effect with the next Flush.
func (d *Door) Hasten() {
	for _, l := range d.list {
		l.deferrable, l.early = 0, 0
		if l.unsynced || l.deferred && d.hasUnapplied(l) {
			if !l.open {
				d.begin(l)
			}
			l.Do(&queue.Detach{}) // has no effect: there is no consumer 0
		}
		l.deferred, l.unsynced = false, false
	}
}

// hasUnapplied reports whether the group has batches that are not applied.
func (d *Door) hasUnapplied(l *Backend) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(l.sizes) > 0
}

// Limits of the open batches. A group does nothing else while it puts a batch into its queues.
const (
	spreadMost = 256 << 10
	copiesMost = 1 << 20 // messages that share a run have no Spread, but go one by one if any of their queues is full
)

// load counts a message that was published into the open batches. The first one's spread is exempt: on a very wide route it would end
// the burst, and no message could share its run.
func (d *Door) load(copies, spread int) {
	if d.copies > 0 {
		d.spread += spread
	}
	d.copies += copies
}

// Laden reports whether the caller should Flush and Wait before the burst ends, because its messages fan out to very many queues, or
// because a further one would move a long body to new memory.
func (d *Door) Laden() bool { return d.long || d.spread > spreadMost || d.copies > copiesMost }

// Flush submits all open batches.
func (d *Door) Flush() error {
	var failed error
	for _, l := range d.open {
		l.open = false
		if err := d.handIn(l); err != nil {
			failed = err
		}
	}
	d.open, d.copies, d.spread, d.long = d.open[:0], 0, 0, false
	return failed
}

func (d *Door) handIn(l *Backend) error {
	if l.batch.Len() == 0 {
		return nil
	}
	spread := l.batch.Spread()
	data, borrowed := l.take()
	l.deferred, l.deferrable = l.deferrable == len(data), 0
	l.unsynced, l.early = l.early == len(data), 0
	size := len(data) + spread
	if l.handle.Share() == Unbounded {
		size = 0
	}
	d.mu.Lock()
	l.seq++
	l.sizes = append(l.sizes, size)
	d.addInFlight(l, size)
	d.mu.Unlock()
	from := oplog.Origin{Node: d.key.Node, Session: d.key.Session, Seq: l.seq}
	err := l.handle.Propose(oplog.Batch{From: from, Deferrable: l.deferred, Early: l.unsynced, Borrowed: borrowed, Data: data})
	switch {
	case errors.Is(err, ErrUnpublished):
		return d.unpublished(l, data)
	case errors.Is(err, ErrRefused):
		for _, b := range d.takeBack(l) {
			b.do(true)
		}
		return d.unpublished(l, data)
	}
	return err
}

// addInFlight adjusts the bytes in flight to a group; bytes may be negative. The caller holds the lock.
func (d *Door) addInFlight(l *Backend, bytes int) {
	d.used += bytes
	l.used += bytes
	if !d.closed {
		l.flight.Add(bytes)
	}
}

// takeBack forgets the last batch, which was refused. It returns the waiters that waited only for that batch.
func (d *Door) takeBack(l *Backend) (ready []appliedWaiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := len(l.sizes) - 1
	d.addInFlight(l, -l.sizes[last])
	l.sizes = l.sizes[:last]
	l.seq--
	for i := range l.behind {
		l.behind[i].seq = min(l.behind[i].seq, l.seq)
	}
	if last == 0 {
		ready, l.behind = l.behind, nil
	}
	return ready
}

// Wait blocks while too many bytes are in flight. It returns false once the door is closed.
func (d *Door) Wait() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.overWindow() && !d.closed {
		d.room.Wait()
	}
	return !d.closed
}

// overWindow reports whether too many bytes are in flight, to all groups together or to one.
func (d *Door) overWindow() bool {
	if d.used == 0 || d.used > Window {
		return d.used > Window
	}
	for _, l := range d.list {
		if l.used > 0 && l.used > l.handle.Share() {
			return true
		}
	}
	return false
}

// LetGo stops the session from waiting for a group's unapplied batches, since it is unknown when they will be applied.
func (d *Door) LetGo(group uint64) {
	d.mu.Lock()
	l := d.links[group]
	if l == nil {
		d.mu.Unlock()
		return
	}
	ready := l.behind
	l.behind = nil
	clear(l.sizes)
	d.addInFlight(l, -l.used)
	d.room.Broadcast()
	d.mu.Unlock()
	for _, b := range ready {
		b.do(false)
	}
}

// Await calls do once the group has applied everything submitted to it so far: immediately, or from the goroutine that calls Answered. It
// does not wait for a group that has been leaderless for too long; applied is then false. It may be called from any goroutine.
func (d *Door) Await(group uint64, do func(applied bool)) {
	d.mu.Lock()
	l := d.links[group]
	applied := l == nil || len(l.sizes) == 0
	if !applied && l.handle.Share() != Unbounded { // LetGo is called only after the share has become Unbounded
		l.behind = append(l.behind, appliedWaiter{l.seq, do})
		d.mu.Unlock()
		return
	}
	d.mu.Unlock()
	do(applied)
}

// Behind is Await for callers that continue in either case.
func (d *Door) Behind(group uint64, do func()) { d.Await(group, func(bool) { do() }) }

// Answered records that a group has applied the session's batches up to seq.
func (d *Door) Answered(group, seq uint64) {
	for _, b := range d.answered(group, seq) {
		b.do(true)
	}
}

func (d *Door) answered(group, seq uint64) (ready []appliedWaiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.links[group]
	if l == nil {
		return nil
	}
	for len(l.sizes) > 0 && l.seq-uint64(len(l.sizes))+1 <= seq {
		d.addInFlight(l, -l.sizes[0])
		l.sizes = l.sizes[1:]
	}
	if d.used <= Window {
		d.room.Broadcast()
	}
	n := 0
	for n < len(l.behind) && l.behind[n].seq <= seq {
		n++
	}
	ready, l.behind = l.behind[:n:n], l.behind[n:]
	return ready
}

// Visited returns the groups that may have state for the session. It may be called from any goroutine.
func (d *Door) Visited() []uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.links))
}

// Close ends all waiting. Bytes in flight stop counting, since their application will not be reported.
func (d *Door) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		for _, l := range d.list {
			l.flight.Add(-l.used)
		}
	}
	d.closed = true
	d.room.Broadcast()
}
