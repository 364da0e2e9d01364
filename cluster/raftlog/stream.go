package raftlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/store/oplog"
)

// A member that lacks entries that its leader has compacted is sent a snapshot and the live data, as one stream: the address (8 bytes), the
// length of raft's message (4 bytes) and that message, then the output of entries.View.Send. Each node is sent one stream at a time; the
// others wait.

// errStreamEnded is returned for a stream that is no longer needed.
var errStreamEnded = errors.New("raftlog: the stream is no longer needed")

// streamMessageMax bounds raft's message at the start of a stream, which carries no entries.
const streamMessageMax = 1 << 20

// sending is a snapshot that is queued to be sent.
type sending struct {
	member  *member
	message *raftpb.Message
}

// sendState queues the snapshot that raft's message announces. It does not block.
func (m *member) sendState(message *raftpb.Message) {
	h, to := m.host, message.GetTo()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended || h.Network == nil {
		return
	}
	list, running := h.streams[to]
	h.streams[to] = append(list, sending{m, message})
	if !running {
		h.start("raftlog.stream", to, func() { h.stream(to) })
	}
}

// stream sends the queued snapshots to a node until none is left. Groups wait for each other here. Each has at most one in the queue, since
// raft sends a member nothing else meanwhile.
func (h *Host) stream(to uint64) {
	defer h.nudge()
	for {
		h.mu.Lock()
		list := h.streams[to]
		if len(list) == 0 || h.ended {
			delete(h.streams, to)
			h.mu.Unlock()
			return
		}
		h.streams[to] = list[1:]
		h.mu.Unlock()
		m := list[0].member
		err := h.streamOne(m, list[0].message)
		status := raft.SnapshotFinish
		if err != nil {
			status = raft.SnapshotFailure
			m.damaged(err)
			m.logger.Warn().Err(err).Uint64("to", to).Msg("the group's snapshot could not be sent")
		}
		m.worker.call(func() {
			m.noteStream(to, err)
			if !m.closed {
				m.raft.ReportSnapshot(to, status)
				m.worker.runRoundFor(m)
			}
		})
	}
}

// failures is the ticks of the first and the last of consecutive snapshots that a member did not take.
type failures struct{ first, last uint64 }

// noteStream records the result of sending a snapshot. Faults of the sender do not count against the receiver. owner: worker
func (m *member) noteStream(to uint64, err error) {
	switch now := m.worker.ticks; {
	case err == nil:
		m.sentUntil[to] = now + intactTicks
		delete(m.failed, to)
	case !errors.Is(err, errStreamEnded) && !errors.Is(damage(err), oplog.ErrDamaged):
		m.failed[to] = failures{cmp.Or(m.failed[to].first, now), now}
	}
}

func (h *Host) streamOne(m *member, message *raftpb.Message) error {
	view, ok, err := m.storedView()
	if err != nil {
		return err
	}
	if !ok {
		return errStreamEnded
	}
	release := sync.OnceValue(view.Close)
	defer func() { _ = release() }()
	snapshot, conf, err := describe(&view.Head) // possibly newer than the one raft asked for
	if err != nil {
		return err
	}
	if !isMember(conf, message.GetTo()) || m.log.outdated(&view.Head) || !m.leads() {
		return errStreamEnded
	}
	message.Snapshot = snapshot
	out := &outflow{}
	out.r, out.w = io.Pipe()
	h.outflows.Store(message.GetTo(), out)
	defer h.outflows.Delete(message.GetTo())
	return h.Network.Stream(message.GetTo(), func(w io.Writer) error {
		data, err := proto.Marshal(message)
		if err != nil {
			return err
		}
		head := binary.LittleEndian.AppendUint64(nil, uint64(m.address()))
		head = binary.LittleEndian.AppendUint32(head, uint32(len(data)))
		if _, err := w.Write(append(head, data...)); err != nil {
			return err
		}
		return out.send(view, release, leaderWriter{m, w})
	})
}

// leads reports whether the member leads, and is not closing. From any goroutine.
func (m *member) leads() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.following && !m.closing
}

// leaderWriter writes for as long as the member leads.
type leaderWriter struct {
	member *member
	w      io.Writer
}

// Write implements io.Writer.
func (l leaderWriter) Write(p []byte) (int, error) {
	if !l.member.leads() {
		return 0, errStreamEnded
	}
	return l.w.Write(p)
}
