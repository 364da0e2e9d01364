// Package group runs one group: its queue machine, its log, and the performing of the machine's effects.
//
//  1. A session's batch goes to Group.Propose, and so into the log.
//  2. The log applies entries on its goroutine: Apply runs the machine and gathers its effects.
//  3. On the leader, perform carries out the effects: deliveries get their bytes from the entry or the log, events are gathered per session
//     and posted once, a requested wake-up becomes a timer that proposes a Tick, and a queue's deletion is reported to the metadata.
//  4. Follow keeps the machine's queues equal to the Catalog's.
package group

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/oplog"
)

// Hooks is what a group needs from the layers above it. They are called on the log's goroutine and must not block.
type Hooks struct {
	// Catalog returns the newest metadata.
	Catalog func() *topology.Catalog
	// CaughtUp calls done, once and on any goroutine, as soon as the metadata have caught up with the store as of the call. Nil: they are always current.
	CaughtUp func(done func())
	// Fence is CaughtUp, after making sure that no change which any node has sent to the store so far can take effect later. It is called
	// on any goroutine. Nil: a change that has failed has no effect.
	Fence func(done func())
	// QueueGone reports that a queue has deleted itself; done must be called when its metadata are gone too.
	QueueGone func(id queue.ID, done func())
	// DeadLetters reports that a queue has dead letters to forward.
	DeadLetters func(g *Group, id queue.ID)
	// Work reports that a queue has a job that can proceed. Nil: jobs are not run.
	Work func(g *Group, id queue.ID)
	// Delivered reports the first delivery of a group that had messages when this member became leader. It may be nil.
	Delivered func()
	// Serving reports whether the broker is neither starting nor stopping. It is called on any goroutine. Nil: it always serves.
	Serving func() bool
	// TrueTime returns the time that the log would have after a restart, in Unix milliseconds. Nil: the log does not lag.
	TrueTime func() int64
	// Opened, if not nil, is called before the group can lead. From then on it must get Follow: it may read the Catalog before Open returns.
	Opened func(g *Group)
	// FirstSession is the lowest session number of this life of the node: sessions below are gone.
	FirstSession uint64
	// Era is the era of the copy: 0 unless the group was recovered or given up.
	Era uint64
	// Upgrade provides the format in force. Nil: the newest.
	Upgrade format.Upgrade
	// Metered enables the counting of usage, once the format in force supports it.
	Metered bool
	// Deaths counts the messages that die while this member leads. Nil: they are not counted.
	Deaths *stats.Deaths
	// Fatal ends the process: the group's state can no longer be relied on.
	Fatal func(error)
}

// Group is one group on this node. owner, except for Propose, Do and the Follow entry points: the log's goroutine
type Group struct {
	ID uint64
	// Flight is the bytes that this node's sessions have in flight to the group, if they count them.
	Flight limits.Pool

	hooks   Hooks
	inboxes *Inboxes
	log     oplog.Log
	logger  zerolog.Logger

	set                 *queue.Set
	format              format.Version // the set's format, as last reported
	leading             bool
	current             bool               // leading, and the queues have been reconciled with the Catalog
	terms               int                // number of leadership changes here
	metadataCurrent     atomic.Bool        // leading, and the Catalog is no older than those of earlier leaders: see follow.go
	asking              []func(*queue.Set) // calls to Ask that wait until current is set
	configured          atomic.Int64       // queue.Set.Configured when it became leader; 0 while it does not lead
	following           sync.Mutex         // orders the commands that are made from the Catalog: see follow.go
	reconciled          bool               // leading, and reconcile has run; guarded by following
	verifying           verifying
	awaitsFirstDelivery bool           // it had messages when it became leader, and none has been delivered since
	applying            []oplog.Entry  // during a round
	effects             []queue.Effect // memory for those of a round
	outgo               outgoing
	backlog             backlog
	counts              answerCounts
	timer               atomic.Pointer[time.Timer]
	mayHaveParked       atomic.Bool                // messages may be parked for queues that the metadata do not have
	ended               []*removal                 // of the queues that have ended since the last answer
	held                map[queue.SessionKey]*hold // see hold.go

	ends      map[queue.ID]queue.SessionKey // queues that have ended and are still in the Catalog, see ends.go; guarded by following
	removing  map[queue.ID]bool             // queues that have ended, during the first attempt to remove their metadata; guarded by following
	dooms     map[queue.ID]int              // how many removals may still hit a queue that has ended; guarded by following
	deletions map[queue.ID]*deletion        // queues that clients have deleted and that are still in the Catalog; guarded by following

	vhostless map[queue.ID]bool // queues of deleted vhosts, see letters.go
	dropping  atomic.Bool       // a vhost has been deleted
}

// flightBytes is how much all sessions together may have in flight to a group before the heaviest senders must wait. Acks queue up after
// that data, so it is what a log writes in some tens of milliseconds.
const flightBytes = 8 << 20

// InMemory reports whether the group's log keeps its entries in memory only.
func (g *Group) InMemory() bool {
	_, direct := g.log.(*oplog.Direct)
	return direct
}

// Open starts a group on a log of the host.
func Open(id uint64, host oplog.Host, members []uint64, inboxes *Inboxes, hooks Hooks, logger zerolog.Logger) (*Group, error) {
	if hooks.Upgrade == nil {
		hooks.Upgrade = format.Done{}
	}
	g := &Group{ID: id, hooks: hooks, inboxes: inboxes, logger: logger.With().Uint64("group", id).Logger()}
	g.Flight.Resize(flightBytes)
	g.held, g.ends = map[queue.SessionKey]*hold{}, map[queue.ID]queue.SessionKey{}
	g.removing, g.dooms, g.deletions = map[queue.ID]bool{}, map[queue.ID]int{}, map[queue.ID]*deletion{}
	g.set = queue.NewSet(func(index uint64, bytes int64) { g.log.Account(index, bytes) })
	g.set.Deleted, g.set.Spill = g.deleted, g.handle
	g.set.Now = func() int64 { return g.log.Now() }
	if hooks.Deaths != nil {
		g.set.Died = g.died
	}
	ready := make(chan struct{})
	log, err := host.Open(id, members, &machine{Group: g, ready: ready})
	if err != nil {
		return nil, fmt.Errorf("opening group %d: %w", id, err)
	}
	g.log = log
	if d, is := log.(oplog.Discounter); is {
		g.set.Discount = d.Discount
	}
	if hooks.Opened != nil {
		hooks.Opened(g)
	}
	close(ready)
	return g, nil
}

// machine is the Group as its log sees it. Until Open is done, the log's goroutine waits.
type machine struct {
	*Group
	ready chan struct{}
}

// Apply implements oplog.Machine.
func (m *machine) Apply(entries []oplog.Entry) {
	<-m.ready
	m.apply(entries)
}

// Lead implements oplog.Machine.
func (m *machine) Lead(leading bool) {
	<-m.ready
	m.lead(leading)
}

// Snapshot implements oplog.Machine.
func (m *machine) Snapshot(w io.Writer) error { return m.set.Snapshot(w) }

// Restore implements oplog.Machine.
func (m *machine) Restore(r io.Reader) error {
	defer m.noteFormat()
	return m.restore(r)
}

// Live implements oplog.Machine.
func (m *machine) Live(from, to uint64, visit func(oplog.Span)) {
	m.set.Live(from, to, visit)
	m.live(from, to, visit)
}

// Propose submits a session's batch to the log.
func (g *Group) Propose(b oplog.Batch) error { return g.log.Propose(b) }

// Do runs f on the goroutine that owns the machine.
func (g *Group) Do(f func(s *queue.Set)) error { return g.log.Do(func() { f(g.set) }) }

// Ask runs f on the goroutine that owns the machine, as soon as the machine's state is reliable: not while entries of an earlier life are
// still being applied.
func (g *Group) Ask(f func(s *queue.Set)) error {
	return g.log.Do(func() { g.whenCurrent(f) })
}

func (g *Group) whenCurrent(f func(s *queue.Set)) {
	if !g.current {
		g.asking = append(g.asking, f)
		return
	}
	f(g.set)
}

// Read returns live bytes of the log. Only on the goroutine that owns the machine.
func (g *Group) Read(s oplog.Span) ([]byte, error) { return g.log.Read(s) }

// Near reports whether Read would not go to the disk. Only on the goroutine that owns the machine.
func (g *Group) Near(s oplog.Span) bool {
	_, near := g.log.Near(s)
	return near
}

// Leading reports whether effects are performed here. Only on the goroutine that owns the machine.
func (g *Group) Leading() bool { return g.leading }

// Damage returns the damage to the group's stored data, nil if there is none. A damaged group rejects proposals, unless Serves returns true.
func (g *Group) Damage() error { return g.log.Damage() }

// Serves reports whether a group with such damage keeps serving its intact part.
func Serves(damage error) bool { return damage == nil || errors.Is(damage, oplog.ErrPartly) }

// Close stops the log, and with it the group.
func (g *Group) Close() error {
	defer g.setTimer(nil)
	return g.log.Close()
}

// effectsKept is the most effects whose memory stays between rounds. A single batch can exceed queue.EffectsMax by far.
const effectsKept = 4 * queue.EffectsMax

// apply is one round.
func (g *Group) apply(entries []oplog.Entry) {
	g.applying = entries
	effects := g.effects[:0]
	var err error
	for i := range entries {
		if effects, err = g.set.Apply(&entries[i], effects); err != nil {
			g.hooks.Fatal(fmt.Errorf("group %d, entry %d: %w", g.ID, entries[i].Index, err))
			return
		}
	}
	g.handle(effects)
	if g.applying = nil; cap(effects) <= effectsKept {
		g.effects = effects
	}
	if g.leading {
		g.becomeCurrent()
		g.verifying.applied(entries)
	}
}

// handle takes the effects of whole batches. Only the leader performs them.
func (g *Group) handle(effects []queue.Effect) {
	g.noteFormat()
	if g.inboxes.gate != nil {
		g.noteEnds(effects)
		g.counts.complete(effects)
	}
	if g.leading {
		g.perform(effects, g.applying)
	}
}

// died counts only on the leader, because other members, and a member that replays its log, see the same messages die.
func (g *Group) died(c *queue.Config, reason queue.Reason, count uint32, arrived bool) {
	strategy := stats.Discard
	switch {
	case !g.leading || c.Type > queue.Quorum:
		return
	case arrived:
		g.hooks.Deaths.Arrived.Add(uint64(count))
		return
	case c.AtLeastOnce:
		strategy = stats.AtLeastOnce
	case c.DeadLetter:
		strategy = stats.AtMostOnce
	}
	g.hooks.Deaths.Died[c.Type][strategy][reason-1].Add(uint64(count))
}

// becomeCurrent runs the pending calls to Ask. The first entry that a leader applies is the one it proposed to reconcile.
func (g *Group) becomeCurrent() {
	if !g.current && len(g.vhostless) > 0 {
		g.verifyLead(g.dropVHostless)
	}
	g.current = true
	asking := g.asking
	g.asking = nil
	for _, f := range asking {
		f(g.set)
	}
}

// lead starts or stops the performing of effects.
func (g *Group) lead(leading bool) {
	g.leading, g.current = leading, false
	g.terms++
	g.verifying.waiting = nil
	g.configured.Store(0)
	g.metadataCurrent.Store(leading && g.hooks.CaughtUp == nil)
	g.logger.Debug().Bool("leading", leading).Msg("leadership")
	if leading {
		g.completeEnds()
		g.reconcile() // before anything else: it marks the end of the leaderless period
		g.catchUp()
	}
	if gate := g.inboxes.gate; gate != nil {
		gate.Leads(g, leading)
	}
	if !leading {
		g.following.Lock()
		g.reconciled = false
		g.following.Unlock()
		g.forget()
		g.setTimer(nil)
		return
	}
	g.awaitsFirstDelivery = g.hooks.Delivered != nil && g.set.Holds()
	g.set.Pending(func(e queue.Effect) { g.perform([]queue.Effect{e}, nil) })
}
