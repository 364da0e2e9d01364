package raftlog

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

const (
	// entryMax is how large an entry becomes by merging batches.
	entryMax = 256 << 10
	// proposeMax is how much is proposed in one round: the disk has work while the next is made, and its memory serves again.
	proposeMax = 512 << 10
	// sendLeast and sendMax bound how many bytes of entries may be on their way to a member before it answers. Between them it is twice Options.FlightBytes:
	// the member has them in its memory. The transport gives up a connection on which much more waits.
	sendLeast = 2 << 20
	sendMax   = 32 << 20
	// applyMax is how much the applier is given at a time.
	applyMax       = 4 << 20
	electionTicks  = 10
	heartbeatTicks = 2
)

// member is this node's member of a group. owner: worker, but for Propose, Read, Account, Do and Close
type member struct {
	host    *Host
	worker  *worker
	group   uint64
	era     uint64 // of the group, as it is stored here
	logger  zerolog.Logger
	entries *entries.Store
	log     *raftLog
	raft    *raft.RawNode
	applier *applier
	touched bool
	closed  bool
	drained chan struct{} // Close waits for it

	early      early
	followed   followed
	retry      retry
	patience   patience
	leading    bool
	handing    int    // ticks since it began to hand over, and nobody has taken it
	term       uint64 // in which it leads
	told       bool   // the machine knows that it leads
	since      uint64 // at which tick it began to lead, or ended
	time       logTime
	probe      probe
	trail      uint64            // entries up to here may be gone from members that do not lead
	incoming   *incoming         // was offered to raft
	wish       []uint64          // who should be voters; nil: nobody has said
	awaiting   uint64            // the tick at which a change of members is proposed anew; 0: none is under way
	holds      int               // commits of changes of members that are not synced: see hold
	held       []*raftpb.Message // wait for these
	changeTold bool              // another member led when the newest change of members was applied
	dismissed  bool              // others say that this node is no member any more
	forgetful  bool              // it does not have what it has promised
	fullUntil  uint64            // tick until which entries are left out for lack of room; 0: none were
	heard      map[uint64]uint64 // at which tick other members were last heard
	serves     map[uint64]bool   // which of them have answered a heartbeat as members that have started, see worker.starting
	nextBeat   map[uint64]uint64 // from which tick on their next answer to a heartbeat counts
	sentFrom   map[uint64]uint64 // by node: the first of the entries that it was sent last
	excused    map[uint64]uint64 // until which tick members may close that the group would do without
	leaves     map[uint64]uint64 // until which tick members count as such that give up their copies
	changed    bool              // since view was made
	view       atomic.Pointer[Status]
	gone       chan struct{} // closed when the member is

	mu        sync.Mutex // guards what follows
	waiting   []oplog.Batch
	due       bool  // batches wait that may not be deferred, or no longer
	flight    int64 // bytes proposed that are not committed
	closing   bool
	following bool   // another member leads, or none
	elected   uint64 // the last term in which it led; 0: none
	untold    uint64 // the term in which it leads, and its machine does not know yet; 0: it knows
	refuses   error  // why nothing is proposed any more
	flaw      error  // damage that the group goes on with
}

// openMember restores a member from the disk.
func openMember(h *Host, w *worker, group uint64, members []uint64, machine oplog.Machine) (*member, error) {
	m := &member{
		host: h, worker: w, group: group, logger: h.Logger.With().Uint64("group", group).Logger(),
		time: logTime{clock: h.Clock}, heard: map[uint64]uint64{}, nextBeat: map[uint64]uint64{}, sentFrom: map[uint64]uint64{}, serves: map[uint64]bool{},
		excused: map[uint64]uint64{}, leaves: map[uint64]uint64{}, gone: make(chan struct{}),
	}
	s := entries.New(h.Store, group)
	s.PartBytes = h.PartBytes
	var err error
	if m.log, err = openLog(s, members); err != nil {
		return nil, err
	}
	if m.era, err = s.Era(); err != nil {
		return nil, err
	}
	m.entries, m.log.damaged = m.log.entries, m.damaged
	m.applier = newApplier(m, machine)
	if head := m.log.head; head != nil {
		if err := machine.Restore(m.entries.SnapshotReader(*head)); err != nil {
			return nil, err
		}
		m.applier.reckon(head)
	}
	if err := m.log.check(); err != nil {
		return nil, err
	}
	m.applier.progress.term.Store(m.log.hard.Term)
	m.applier.progress.written.Store(m.log.last)
	m.following = !m.log.decides(h.Node)
	m.time.begin(m.log.time)
	m.raft, err = raft.NewRawNode(&raft.Config{
		ID: h.Node, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks, Storage: m.log, Applied: m.log.compacted.index,
		AsyncStorageWrites: true, MaxSizePerMsg: 1 << 20, MaxCommittedSizePerReady: applyMax, MaxInflightMsgs: 64,
		MaxInflightBytes: uint64(min(max(2*h.FlightBytes, sendLeast), sendMax)),
		CheckQuorum:      true, PreVote: true, Logger: raftLogger{m.logger}, DisableProposalForwarding: true,
	})
	if err != nil {
		return nil, err
	}
	m.look() // whoever finds damage asks at once who else has the group
	m.changed = true
	return m, nil
}

// begin is the first thing the worker does with a member: one that is alone leads without asking anybody.
func (m *member) begin() {
	m.worker.members[m.group] = m
	if m.log.decides(m.host.Node) {
		m.campaign()
	}
	m.worker.goRoundFor(m)
}

// leadAlone lets a member lead that has become the only one by what its log says, as in a copy of a cluster's: where there are no other nodes, no
// time passes that would have it seek to lead.
func (m *member) leadAlone() {
	if m.host.Network == nil && !m.leading && m.log.decides(m.host.Node) {
		m.campaign()
	}
}

// damaged is told that what is stored of the group is not what was written. Where others have it too, this member refuses what is
// proposed: they lead, and send it everything anew. Where nobody has, only what is damaged is lost, and the group goes on.
func (m *member) damaged(err error) {
	if err = damage(err); !errors.Is(err, oplog.ErrDamaged) {
		return
	}
	view := m.view.Load()
	alone := view != nil && len(view.Voters) == 1 && view.Voters[0] == m.host.Node
	m.mu.Lock()
	first := m.refuses == nil
	switch {
	case alone:
		if first = first && m.flaw == nil; first {
			m.flaw = fmt.Errorf("%w: %w", oplog.ErrPartly, err)
		}
	case first:
		m.refuses = err
	}
	m.mu.Unlock()
	switch {
	case first && alone:
		m.renewSnapshot() // it may be the snapshot
		m.logger.Error().Err(err).Msg("some of what is stored of the group is damaged, and nobody else has it: the group goes on without")
	case first:
		m.logger.Error().Err(err).Msg("the group refuses: what is stored of it is damaged")
	}
}

// damage gives an error about stored bytes the name that the contract of logs has for it.
func damage(err error) error {
	if errors.Is(err, entries.ErrDamaged) && !errors.Is(err, oplog.ErrDamaged) {
		return fmt.Errorf("%w: %w", oplog.ErrDamaged, err)
	}
	return err
}

// Read implements oplog.Log.
func (m *member) Read(s oplog.Span) ([]byte, error) { return m.applier.read(s) }

// Near implements oplog.Log.
func (m *member) Near(s oplog.Span) ([]byte, bool) { return m.applier.cache.read(s) }

// Reader implements oplog.Log.
func (m *member) Reader() oplog.Reader { return m.applier.reader() }

// Now implements oplog.Log.
func (m *member) Now() int64 { return m.time.now() }

// Account implements oplog.Log.
func (m *member) Account(index uint64, bytes int64) { m.applier.segments.Account(index, bytes) }

// Damage implements oplog.Log.
func (m *member) Damage() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if errors.Is(m.refuses, oplog.ErrDamaged) {
		return m.refuses
	}
	return m.flaw
}

// unfit reports whether the member must not lead because of damage.
func (m *member) unfit() bool {
	damage := m.Damage()
	return damage != nil && !errors.Is(damage, oplog.ErrPartly)
}

// Do implements oplog.Log.
func (m *member) Do(f func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closing {
		return oplog.ErrClosed
	}
	m.applier.do(f)
	return nil
}

// endIfDrained lets Close go on once all that was taken has been applied. A group with peers does not wait for these: what it
// has proposed they may commit without it.
func (m *member) endIfDrained() {
	if m.drained == nil {
		return
	}
	m.mu.Lock()
	waiting := len(m.waiting) > 0
	m.mu.Unlock()
	if m.log.decides(m.host.Node) && (waiting || m.raft.BasicStatus().Applied < m.log.last) {
		return
	}
	close(m.drained)
	m.drained = nil
}

// Close implements oplog.Log: it applies what is under way, takes a snapshot, and stops. Nothing of the group is written afterwards.
func (m *member) Close() error {
	m.mu.Lock()
	closed := m.closing
	m.closing, m.refuses = true, oplog.ErrClosed
	m.mu.Unlock()
	if closed {
		return nil
	}
	m.makeDue()
	drained := make(chan struct{})
	m.worker.call(func() { m.drained = drained })
	m.worker.proposal(m)
	<-drained
	m.applier.lastSnapshot()
	done := make(chan struct{})
	m.worker.call(func() {
		m.closed = true
		delete(m.worker.members, m.group)
		close(m.gone)
		close(done)
	})
	<-done
	m.applier.stop() // the worker gives it no more entries
	m.host.forget(m.group, m.view.Load().Left)
	return nil
}
