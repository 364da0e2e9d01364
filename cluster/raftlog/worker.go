package raftlog

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3/raftpb"
)

// worker runs the raft nodes of its groups. owner: run, but for the inbox
type worker struct {
	host    *Host
	wake    chan struct{} // one place
	members map[uint64]*member

	mu      sync.Mutex // guards the inbox
	calls   []func()
	dirty   []*member // with batches that wait
	steps   []step
	stopped bool

	ticks   uint64 // so many have passed
	intake  intake
	standIn standIn
	disk    diskWatch
	started bool // see starting

	deferred deferred
	crowd    crowd
}

// step is messages that raft is to hear, from other nodes or as the answers to writes that are done. What stands before the
// messages here is done before them.
type step struct {
	member   *member
	endsHold bool         // the commit of a change of members is on the disk
	placed   *incoming    // what another member has sent is on the disk, and counts
	changes  []confChange // were applied
	arrived  *incoming    // what another member has sent is here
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

// proposal tells that a member has batches waiting.
func (w *worker) proposal(m *member) {
	w.mu.Lock()
	w.dirty = append(w.dirty, m)
	w.mu.Unlock()
	w.signal()
}

// answered tells raft that writes are done.
func (w *worker) answered(steps []step) {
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

// round is what one pass over the dirty groups wants written.
type round struct {
	batch   *pebble.Batch
	answers []step
	touched []*member
	synced  bool // the batch has a promise
	out     outbox
	read    uint64 // bytes of entries that were read from the disk for other members
}

// send gives a message to the member's peer.
func (r *round) send(m *member, message *raftpb.Message) {
	if m.host.Network == nil {
		m.logger.Debug().Stringer("message", message.GetType()).Msg("nobody to send to")
		return
	}
	if m.holds > 0 {
		if len(m.held) < heldMax {
			m.held = append(m.held, message)
		}
		return
	}
	r.out.add(m.address(), message)
}

// tray is what came into the inbox until somebody looked.
type tray struct {
	calls []func()
	dirty []*member
	steps []step
}

// run goes round whenever there is something to do.
func (w *worker) run() {
	var t tray
	for range w.wake {
		w.crowd.yield()
		if _, stopped := w.pass(&t); stopped {
			return
		}
	}
}

// pass does what is in the inbox; the tray is used again and again.
func (w *worker) pass(t *tray) (any, stopped bool) {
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
	var r round
	for _, f := range t.calls {
		f()
	}
	clear(t.calls)
	for i := range t.steps {
		w.hear(&r, &t.steps[i])
	}
	clear(t.steps)
	for _, m := range t.dirty {
		r.touch(m)
	}
	w.goRound(&r)
	return any, false
}

func (w *worker) hear(r *round, s *step) {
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
	m.change(s.changes)
	if s.arrived != nil {
		m.offer(r, s.arrived)
	}
	for _, message := range s.messages {
		if message.GetTo() != w.host.Node {
			r.send(m, message)
			continue
		}
		if r.read >= readMax && m.asksForOld(message) {
			w.answered([]step{{member: m, messages: []*raftpb.Message{message}}})
			continue
		}
		if !m.listens(r, message) {
			continue
		}
		before := m.log.read
		if err := m.raft.Step(message); err != nil {
			m.logger.Debug().Err(err).Stringer("message", message.GetType()).Msg("raft did not take a message")
		}
		r.read += m.log.read - before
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

// goRound proposes what waits and writes what raft wants written, for all touched groups together.
func (w *worker) goRound(r *round) {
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

// advance proposes what waits of a member, and adds to the round what raft wants done.
func (m *member) advance(r *round) {
	if m.closed {
		return
	}
	m.propose()
	m.ready(r)
	m.syncEarly(r)
	m.endIfDrained()
	if m.changed {
		m.look()
	}
}

// commit writes what a round has gathered. Raft hears the answers when all promises up to here are on the disk.
func (w *worker) commit(r *round) {
	if r.batch != nil && !r.synced {
		w.host.Store.CommitLazily(r.batch)
	}
	if !r.synced && len(r.answers) == 0 {
		return
	}
	answers := r.answers
	if !r.synced && w.host.Network == nil && w.disk.outstanding() == 0 { // early entries have nothing to wait for
		w.answered(answers)
		return
	}
	done := func() {
		w.answered(answers)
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

// goRoundFor does the same for one member.
func (w *worker) goRoundFor(m *member) {
	var r round
	r.touch(m)
	w.goRound(&r)
}

func (r *round) write(m *member) *pebble.Batch {
	if r.batch == nil {
		r.batch = m.entries.NewBatch()
	}
	return r.batch
}
