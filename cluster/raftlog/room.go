package raftlog

import (
	"cmp"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// The disk alarm blocks publishers, but not the data sent to a member that has been away. If that data does not fit, the member gives up
// its outdated copy like a damaged one: only when the group has released it. It is then sent the live data, repeatedly until that fits.

var errNoRoom = errors.New("raftlog: the disk has too little room")

const (
	// roomPause is how long the sender of a snapshot that did not fit is kept waiting, since it retries immediately.
	roomPause = 5 * time.Second
	// roomTicks is for how long entries are dropped for lack of space. A group that has meanwhile not released the copy, committed
	// without it, or sent msgNotNeeded needs it, so the member accepts them.
	roomTicks = uint64(10 * time.Second / tickEvery)
	// intakeTicks is how long written entries take to show in the disk's free space.
	intakeTicks = uint64(time.Second / tickEvery)
	// roomLeast is how many bytes of missed entries are accepted between two checks of the free space.
	roomLeast = 64 << 10
	// stillChecks is after how many calls of FreeSpace, a second apart during an alarm, a stream that has not advanced is given up.
	stillChecks = 15
)

// CatchUpReserve returns the free bytes below which a member that falls behind gives up its copy.
func (h *Host) CatchUpReserve() uint64 { return h.Store.Reserve() }

// LacksRoom reports whether a member has not advanced since a snapshot did not fit. The free space does not show that: what came is removed.
func (h *Host) LacksRoom() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, m := range h.open {
		if m.noRoomAt.Load() > m.applier.progress.applied.Load() {
			return true
		}
	}
	return false
}

// lacksRoom is called when a snapshot did not fit on the disk.
func (m *member) lacksRoom() {
	m.noRoomAt.Store(m.applier.progress.applied.Load() + 1)
	m.logger.Warn().Msg("the disk has no room for the group's snapshot: this member stays behind, and is sent it again")
	if m.host.heldBy(m.group).Load() >= cheapBytes {
		m.worker.call(m.giveUpForRoom)
	}
	select {
	case <-time.After(roomPause):
	case <-m.gone:
	case <-m.host.closed:
	}
}

// hasRoomFor reports whether the disk has space for the entries of a message. Uncommitted entries are always accepted, since the quorum may
// need them. owner: worker
func (m *member) hasRoomFor(message *raftpb.Message) bool {
	if commit := message.GetCommit(); commit > m.heardCommit {
		m.heardCommit = commit
		if commit > m.log.last { // committed without this member
			m.hearNotNeeded(message.GetTerm())
		}
	}
	list := message.GetEntries()
	if message.GetIndex()+uint64(len(list)) > message.GetCommit() {
		if message.GetIndex() <= m.log.last { // it has caught up
			m.unchecked = 0
		}
		return true
	}
	size := m.unchecked
	for _, e := range list {
		size += uint64(len(e.GetData()))
	}
	if size >= roomLeast {
		if !m.worker.intake.admit(m.worker.ticks, size, m.claimRoom(2*size)) {
			return false
		}
		size = 0
	}
	m.unchecked = size
	return true
}

// claimRoom returns the bytes that missed entries may take. If wanted bytes would cut into the store's reserve, it gives up the copy.
// A member that is needed nonetheless may use the reserve, but not all of it: the process would end. owner: worker
func (m *member) claimRoom(wanted uint64) uint64 {
	if spare := m.host.Store.Spare(); spare >= wanted {
		return spare
	}
	if m.fullUntil == 0 || m.replaceable() && m.Damage() == nil { // the group may have grown since the disk ran full
		m.fullUntil = m.worker.ticks + roomTicks
		m.giveUpForRoom()
	}
	if m.worker.ticks < m.fullUntil {
		return 0
	}
	return m.host.Store.SpareAtMost()
}

// msgNotNeeded tells a member that its release only waits for the leader's search, which takes long in a large group. It reuses a type that
// raft never sends to another node, so in versions that do not know it raft rejects it.
const msgNotNeeded = raftpb.MsgCheckQuorum

// tellNotNeeded sends msgNotNeeded if all that the log had at the member's previous request is committed. That the others answer heartbeats
// is not enough: their disks may hang. owner: worker
func (m *member) tellNotNeeded(node uint64) {
	if m.log.hard.Commit >= m.askedAt[node] {
		message := &raftpb.Message{Type: msgNotNeeded.Enum(), From: &m.host.Node, To: &node, Term: new(m.term)}
		m.worker.queueSteps([]step{{member: m, messages: []*raftpb.Message{message}}})
	}
	m.askedAt[node] = m.log.last
}

// hearNotNeeded makes a member that lacks space drop entries for another roomTicks. owner: worker
func (m *member) hearNotNeeded(term uint64) {
	if m.fullUntil != 0 && term >= m.log.hard.Term {
		m.fullUntil = m.worker.ticks + roomTicks
	}
}

// intake counts the bytes of entries recently accepted by members that catch up, which the disk's free space does not reflect yet. owner: worker
type intake struct{ until, bytes uint64 }

// admit reports whether there is space for more entries. They count twice: in the store's write-ahead log and in its files. Dropped entries are resent.
func (i *intake) admit(now, size, spare uint64) bool {
	if now >= i.until {
		*i = intake{until: now + intakeTicks}
	}
	if 2*(i.bytes+size) > spare {
		return false
	}
	i.bytes += size
	return true
}

// giveUpForRoom has the copy replaced, if it can be. owner: worker
func (m *member) giveUpForRoom() {
	if m.replaceable() {
		m.damaged(oplog.ErrOutdated)
	}
}

// replaceable is false in a group of fewer than three, where a voter that gave up its copy might count as damaged until a restart. owner: worker
func (m *member) replaceable() bool { return cmp.Or(len(m.wantVoters), len(m.log.conf.Voters)) >= 3 }

var errStandsStill = errors.New("raftlog: the member has stopped reading the stream, which keeps space that this node's disk lacks")

// outflow is the stream that a node is being sent. Its view keeps the space of all that the store had, and a write blocks for as long as the
// receiver's disk hangs. So the view is read through a pipe, which endStillStreams can break.
type outflow struct {
	r     *io.PipeReader
	w     *io.PipeWriter
	to    io.Writer
	still atomic.Int32 // calls of FreeSpace since the last write began
}

// send writes a view to w, and releases it once it is read.
func (o *outflow) send(view *entries.View, release func() error, w io.Writer) error {
	read := make(chan error, 1)
	go func() {
		err := view.Send(o.w)
		_, _ = o.w.CloseWithError(err), release() // the first never fails, and the second has only read
		read <- err
	}()
	o.to = w
	_, err := io.CopyBuffer(o, o.r, make([]byte, entries.SendBytes))
	_ = o.r.CloseWithError(err) // never fails
	return cmp.Or(<-read, err)
}

// Write implements io.Writer.
func (o *outflow) Write(p []byte) (int, error) {
	o.still.Store(0)
	return o.to.Write(p)
}

// endStillStreams counts a call of FreeSpace, and releases the views of the streams that stand still.
func (h *Host) endStillStreams() {
	for _, value := range h.outflows.Range {
		if o := value.(*outflow); o.still.Add(1) >= stillChecks {
			_ = o.r.CloseWithError(errStandsStill) // never fails
		}
	}
}

// hangs reports whether a node catches up as little as an inactive one, although it may answer heartbeats or be sent a snapshot. owner: worker
func (m *member) hangs(node uint64) bool {
	o, streaming := m.host.outflows.Load(node)
	return m.worker.disk.peers[node].recent >= hangTicks || streaming && o.(*outflow).still.Load() >= stillChecks
}
