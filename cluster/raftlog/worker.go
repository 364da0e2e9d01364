package raftlog

import (
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store"
)

// worker runs the raft nodes of its groups. owner: run, except for the inbox
type worker struct {
	host    *Host
	wake    chan struct{} // capacity 1
	members map[uint64]*member

	mu      sync.Mutex // guards the inbox
	calls   []func()
	dirty   []*member // members with waiting batches
	steps   []step
	stopped bool

	ticks   uint64 // ticks so far
	intake  intake
	standIn standIn
	disk    diskWatch
	started bool     // see starting
	after   []func() // run at the end of the pass

	deferred  deferred
	coalescer coalescer
}

// step holds messages for raft: from other nodes, or responses to finished writes. The fields before messages are handled first, in order.
type step struct {
	member   *member
	endsHold bool         // the commit of a membership change is on the disk
	placed   *incoming    // a received snapshot is on the disk, and current
	changes  []confChange // were applied by the applier
	arrived  *incoming    // a snapshot has been received completely
	messages []*raftpb.Message
}

func newWorker(h *Host) *worker {
	return &worker{host: h, wake: make(chan struct{}, 1), members: map[uint64]*member{}, disk: diskWatch{peers: map[uint64]heardReport{}}}
}

func (w *worker) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
	w.host.nudge()
}

// call runs f on the worker.
func (w *worker) call(f func()) {
	w.mu.Lock()
	w.calls = append(w.calls, f)
	w.mu.Unlock()
	w.signal()
}

// markDirty notifies the worker that a member has batches waiting.
func (w *worker) markDirty(m *member) {
	w.mu.Lock()
	w.dirty = append(w.dirty, m)
	w.mu.Unlock()
	w.signal()
}

// queueSteps adds steps to the worker's inbox, such as the responses to finished writes.
func (w *worker) queueSteps(steps []step) {
	w.mu.Lock()
	w.steps = append(w.steps, steps...)
	w.mu.Unlock()
	w.signal()
}

func (w *worker) stop() {
	w.mu.Lock()
	w.stopped = true
	w.mu.Unlock()
	w.signal()
}

// round collects the writes and messages of one pass over the dirty groups.
type round struct {
	batch    *store.Batch
	answers  []step
	touched  []*member
	synced   bool // the batch must be synced
	out      outbox
	read     uint64         // bytes of entries that were read from the disk for other members
	ticksDue *atomic.Uint64 // set before such a read
}

// send queues a message for another member.
func (r *round) send(m *member, message *raftpb.Message) {
	if m.host.Network == nil || message.GetTo() == 0 {
		m.logger.Debug().Stringer("message", message.GetType()).Msg("nobody to send to")
		return
	}
	if m.holds > 0 {
		if len(m.held) < heldMax {
			m.held = append(m.held, message)
		}
		return
	}
	if message.GetType() == raftpb.MsgVoteResp {
		message.RejectHint = new(uint64(m.time.now())) // raft ignores it here
	}
	r.out.add(m.address(), message)
}

// inboxBatch holds the content of the inbox for one pass, and its round.
type inboxBatch struct {
	calls []func()
	dirty []*member
	steps []step
	round round
}

// run does a pass whenever there is work.
func (w *worker) run() {
	var t inboxBatch
	for range w.wake {
		w.coalescer.yield()
		if _, stopped := w.pass(&t); stopped {
			return
		}
	}
}

// pass processes the inbox. The slices of t are reused between passes.
func (w *worker) pass(t *inboxBatch) (any, stopped bool) {
	w.mu.Lock()
	t.calls, w.calls = w.calls, t.calls[:0]
	t.dirty, w.dirty = w.dirty, t.dirty[:0]
	t.steps, w.steps = w.steps, t.steps[:0]
	stopped = w.stopped
	w.mu.Unlock()
	if stopped {
		return false, true
	}
	any = len(t.calls)+len(t.dirty)+len(t.steps) > 0
	r := &t.round
	for _, f := range t.calls {
		f()
	}
	clear(t.calls)
	for i := range t.steps {
		w.handleStep(r, &t.steps[i])
	}
	clear(t.steps)
	for _, m := range t.dirty {
		r.touch(m)
	}
	w.runRound(r)
	clear(r.touched)
	*r = round{touched: r.touched[:0]}
	for _, f := range w.after {
		f()
	}
	w.after = nil
	return any, false
}

func (w *worker) handleStep(r *round, s *step) {
	m := s.member
	if m.closed {
		return
	}
	if s.endsHold {
		m.endHold(r)
	}
	if placed := s.placed; placed != nil {
		m.applier.do(func() { m.applier.install(placed) })
	}
	m.applyConfChanges(r, s.changes)
	if s.arrived != nil {
		m.offer(r, s.arrived)
	}
	for _, message := range s.messages {
		if message.GetTo() != w.host.Node {
			r.send(m, message)
			continue
		}
		if r.hasReadEnough() && m.needsDiskRead(message) {
			w.queueSteps([]step{{member: m, messages: []*raftpb.Message{message}}})
			continue
		}
		if !m.admits(r, message) {
			continue
		}
		if err := m.stepWithin(r, message); err != nil {
			m.logger.Debug().Err(err).Stringer("message", message.GetType()).Msg("raft did not take a message")
		}
		if message.GetType() == raftpb.MsgStorageAppendResp && message.GetIndex() > 0 {
			m.applier.progress.written.Store(message.GetIndex())
		}
	}
	m.forgetLost()
	if len(s.changes) > 0 {
		m.leadAlone()
	}
	r.touch(m)
}

func (r *round) touch(m *member) {
	if !m.touched {
		m.touched = true
		r.touched = append(r.touched, m)
	}
}

// runRound proposes the waiting batches and writes what raft wants written, for all touched groups together.
func (w *worker) runRound(r *round) {
	for _, m := range r.touched {
		m.touched = false
		m.advance(r)
	}
	if r.synced {
		for _, m := range w.deferred.take() {
			m.early.unsynced = false
			if m.makeDue() {
				m.advance(r)
			}
		}
	}
	r.out.send(w.host.Network)
	w.commit(r)
}

// advance proposes a member's waiting batches, and adds raft's output to the round.
func (m *member) advance(r *round) {
	if m.closed {
		return
	}
	m.limitReads(r, m.propose)
	m.ready(r)
	m.syncEarly(r)
	m.endIfDrained()
	if m.changed {
		m.publishStatus()
	}
}

// commit writes the round's batch. Raft receives the responses when all synced writes up to here are on the disk.
func (w *worker) commit(r *round) {
	if r.batch != nil && !r.synced {
		w.host.Store.CommitLazily(r.batch)
	}
	if !r.synced && len(r.answers) == 0 {
		return
	}
	answers := r.answers
	if !r.synced && w.host.Network == nil && w.disk.outstanding() == 0 { // early entries have nothing to wait for
		w.queueSteps(answers)
		return
	}
	done := func() {
		w.queueSteps(answers)
		w.disk.ended.Add(1)
		w.host.nudge()
	}
	w.disk.begin(r.synced)
	if r.synced {
		w.host.Store.Commit(r.batch, done)
		return
	}
	w.host.Store.AfterCommits(done)
}

// runRoundFor runs a round for one member.
func (w *worker) runRoundFor(m *member) {
	var r round
	r.touch(m)
	w.runRound(&r)
}

func (r *round) write(m *member) *store.Batch {
	if r.batch == nil {
		r.batch = m.entries.NewBatch()
	}
	return r.batch
}
