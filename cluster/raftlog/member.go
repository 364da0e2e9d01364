package raftlog

import (
	"cmp"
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
	// entryMax is the size up to which batches are merged into one entry.
	entryMax = 256 << 10
	// proposeMax is how much is proposed in one round, so that the disk has work while the next round is built, and the memory is reused.
	proposeMax = 512 << 10
	// sendLeast and sendMax bound the bytes of unacknowledged entries in flight to a member. Between these bounds the limit is twice
	// Options.FlightBytes, since the member holds them in memory. The transport drops a connection on which much more is queued.
	sendLeast = 2 << 20
	sendMax   = 32 << 20
	// applyMax is how much the applier is given at a time.
	applyMax       = 4 << 20
	electionTicks  = 10
	heartbeatTicks = 2
)

// member is this node's member of a group. owner: worker, except for Propose, Read, Account, Do and Close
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

	early         early
	withheld      [][]byte // data of entries: see withheld.go
	followed      followed
	retry         retry
	electionClock electionClock
	leading       bool
	transferAge   int    // ticks since the pending leadership transfer began
	term          uint64 // in which it leads
	leadAnnounced bool   // the machine knows that it leads
	since         uint64 // tick at which it became leader, or stepped down
	time          logTime
	probe         latencyProbe
	retained      retention         // of the last compaction; followers may have compacted the entries up to its trail
	replicated    atomic.Uint64     // every member has the entries up to here, as far as this one knows
	incoming      *incoming         // the snapshot that was offered to raft
	wantVoters    []uint64          // target set of voters; nil: not set
	awaiting      uint64            // tick at which the pending membership change times out; 0: none
	holds         int               // unsynced commits of membership changes: see holdMessages
	held          []*raftpb.Message // messages that wait for these
	changeTold    bool              // another member led when the newest membership change was applied
	notice        commitNotice      // see hearCommitted
	dismissed     bool              // other members report that this node was removed
	staleCopy     bool              // it lacks entries that it has acknowledged
	searching     bool              // searchCopy runs
	intactUntil   uint64            // tick: see intactTicks
	fullUntil     uint64            // tick until which entries are dropped for lack of disk space; 0: none were
	noRoomAt      atomic.Uint64     // 1 + the applied index when a snapshot last did not fit on the disk; 0: none has
	heardCommit   uint64            // the highest commit index in an append
	unchecked     uint64            // bytes of missed entries accepted since the free space was checked
	pausedUntil   uint64            // tick until which probes are ignored, because entries were dropped
	heard         map[uint64]uint64 // by node: tick of its last message
	serves        map[uint64]bool   // by node: its heartbeat response showed it as ready, see worker.starting
	nextBeat      map[uint64]uint64 // by node: tick from which its next heartbeat response is passed to raft
	feeds         map[uint64]feed   // by node
	excused       map[uint64]uint64 // by node: tick until which a released member may close
	leaves        map[uint64]uint64 // by node: tick until which it counts as giving up its copy
	sentUntil     map[uint64]uint64 // by node: tick until which the copy that it was sent counts as intact
	searchedFor   map[uint64]uint64 // by node: tick at which this copy was found intact for its release
	askedAt       map[uint64]uint64 // by node: the last index when it last asked for its release during a search
	changed       bool              // since view was published
	view          atomic.Pointer[Status]
	gone          chan struct{} // closed when the member is closed

	mu              sync.Mutex // guards what follows
	waiting         []oplog.Batch
	due             bool  // some waiting batches must not be deferred (any longer)
	flight          int64 // bytes proposed and not yet applied
	closing         bool
	following       bool   // another member leads, or none
	elected         uint64 // the last term in which it led; 0: none
	unannouncedTerm uint64 // term in which it leads, until the machine is notified; then 0
	refuses         error  // damage for which proposals are rejected
	partialDamage   error  // damage despite which the group keeps serving

	failed map[uint64]failures // by node. owner: worker
}

// openMember restores a member from the disk.
func openMember(h *Host, w *worker, group uint64, members []uint64, machine oplog.Machine) (*member, error) {
	m := &member{
		host: h, worker: w, group: group, logger: h.Logger.With().Uint64("group", group).Logger(),
		time: logTime{clock: h.Clock}, heard: map[uint64]uint64{}, nextBeat: map[uint64]uint64{}, feeds: map[uint64]feed{}, serves: map[uint64]bool{},
		excused: map[uint64]uint64{}, leaves: map[uint64]uint64{}, searchedFor: map[uint64]uint64{}, askedAt: map[uint64]uint64{}, sentUntil: map[uint64]uint64{},
		failed: map[uint64]failures{}, gone: make(chan struct{}),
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
		if err := m.applier.restore(head); err != nil {
			return nil, err
		}
	}
	if err := m.log.check(); err != nil {
		return nil, err
	}
	if err := m.checkElectable(); err != nil {
		return nil, err
	}
	m.applier.progress.term.Store(m.log.hard.Term)
	m.applier.progress.written.Store(m.log.last)
	m.following = !m.log.soleVoter(h.Node)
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
	m.publishStatus() // damaged needs the voters immediately
	m.changed = true
	return m, nil
}

// begin is the worker's first action for a member. A sole voter elects itself.
func (m *member) begin() {
	m.worker.members[m.group] = m
	if m.log.soleVoter(m.host.Node) {
		m.campaign()
	}
	m.worker.runRoundFor(m)
}

// leadAlone elects a member that its log has made the only voter, as in a copy of a cluster's directory. Without a network there are no
// ticks, so no election timeout would fire.
func (m *member) leadAlone() {
	if m.host.Network == nil && !m.leading && m.log.soleVoter(m.host.Node) {
		m.campaign()
	}
}

// damaged is called when the group's stored data is damaged. If other members have the data, this member rejects proposals: another one
// leads, and sends it a new copy. If it is the only voter, only the damaged data is lost, and the group keeps serving.
func (m *member) damaged(err error) {
	if err = damage(err); !errors.Is(err, oplog.ErrDamaged) {
		return
	}
	m.mu.Lock()
	alone, first := m.votesAlone(), false
	switch {
	case alone:
		first = m.refuses != nil || m.partialDamage == nil
		m.refuses, m.partialDamage = nil, cmp.Or(m.partialDamage, fmt.Errorf("%w: %w", oplog.ErrPartly, err))
	case m.refuses == nil && !errors.Is(err, errLeftOut): // for that, each member in turn would refuse, and none would be left to lead
		m.refuses, first = err, true
	}
	m.mu.Unlock()
	switch {
	case first && alone:
		m.renewSnapshot() // the snapshot may be what is damaged
		m.logger.Error().Err(err).Msg("some of what is stored of the group is damaged, and nobody else has it: the group goes on without")
	case first && errors.Is(err, oplog.ErrOutdated):
		m.logger.Warn().Err(err).Msg("this member gives up its copy, and is sent a new one")
	case first:
		m.logger.Error().Err(err).Msg("the group refuses: what is stored of it is damaged")
	}
}

// votesAlone reports whether this member is the only voter. From any goroutine.
func (m *member) votesAlone() bool {
	view := m.view.Load()
	return view != nil && len(view.Voters) == 1 && view.Voters[0] == m.host.Node
}

// damage wraps an entries.ErrDamaged in oplog.ErrDamaged, as the oplog contract requires.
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

// Discount implements oplog.Discounter.
func (m *member) Discount(index uint64, bytes int64) { m.applier.segments.Discount(index, bytes) }

// Damage implements oplog.Log.
func (m *member) Damage() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.refuses, m.partialDamage)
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

// endIfDrained lets Close continue once all accepted batches have been applied. A group with other voters does not wait: they can commit
// this member's proposals without it.
func (m *member) endIfDrained() {
	if m.drained == nil {
		return
	}
	m.mu.Lock()
	waiting := len(m.waiting) > 0
	m.mu.Unlock()
	if m.log.soleVoter(m.host.Node) && (waiting || m.raft.BasicStatus().Applied < m.log.last) {
		return
	}
	close(m.drained)
	m.drained = nil
}

// Close implements oplog.Log: it applies what is in flight, takes a snapshot, and stops. Nothing of the group is written afterwards.
func (m *member) Close() error {
	m.mu.Lock()
	closed := m.closing
	m.closing = true
	m.mu.Unlock()
	if closed {
		return nil
	}
	m.makeDue()
	drained := make(chan struct{})
	m.worker.call(func() { m.drained = drained })
	m.worker.markDirty(m)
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
	m.applier.stop() // the worker sends it no more entries
	m.host.forget(m.group, m.view.Load().Left)
	return nil
}
