package raftlog

import (
	"encoding/binary"
	"io"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// Network carries the messages between members on different nodes.
type Network interface {
	// Send sends parts, which never change afterwards, as one message to Receive of another node's Host, which only borrows it. It does
	// not block, and may lose the message: raft resends. An urgent one is short, and should not queue behind the rest.
	Send(to uint64, parts [][]byte, urgent bool)
	// Stream sends what write produces to ReceiveStream of another node's Host, and waits for its result. It must return with an error when
	// the connection is lost or the network is closed; a Host is closed after its Network.
	Stream(to uint64, write func(io.Writer) error) error
}

// tickEvery is the time unit of elections and heartbeats.
const tickEvery = 50 * time.Millisecond

// Receive takes the data that another node passed to Network.Send, and does not retain it. Malformed messages, and those for groups that
// are not open here, are dropped.
func (h *Host) Receive(from uint64, data []byte) {
	var steps []step
	for len(data) >= 12 {
		at, n := address(binary.LittleEndian.Uint64(data)), binary.LittleEndian.Uint32(data[8:])
		group := at.group()
		data = data[12:]
		if uint64(n) > uint64(len(data)) {
			h.Logger.Error().Uint64("from", from).Msg("a message between nodes is cut off")
			return
		}
		message := &raftpb.Message{}
		if err := proto.Unmarshal(data[:n], message); err != nil || message.GetFrom() != from || message.GetTo() != h.Node {
			h.Logger.Error().Err(err).Uint64("from", from).Uint64("group", group).Msg("a message from another node is malformed")
			return
		}
		data = data[n:]
		if message.GetType() == raftpb.MsgSnap {
			h.Logger.Error().Uint64("from", from).Uint64("group", group).Msg("a snapshot arrived as a message instead of a stream, and is dropped")
			continue
		}
		h.mu.Lock()
		m := h.open[group]
		h.mu.Unlock()
		if m != nil && m.address() == at {
			m.noticeSuccessor(message)
			steps = append(steps, step{member: m, messages: []*raftpb.Message{message}})
		}
	}
	for _, s := range steps {
		s.member.worker.queueSteps([]step{s})
	}
}

// Lost notifies the host that a node has become unreachable. Members whose leader was on that node soon start an election.
func (h *Host) Lost(node uint64) {
	for _, w := range h.workers {
		w.call(func() {
			for _, m := range w.members {
				m.lost(node)
			}
		})
	}
}

// tick advances all members by one tick, except sole members that lead, and the disk watch by passed ticks.
func (w *worker) tick(passed uint64) {
	w.ticks++
	w.disk.tick(passed)
	w.standIn.lag.Store(w.disk.report().recent)
	if warning := w.disk.warning(); warning != "" {
		w.host.Logger.Warn().Msg(warning + ": this node leaves the lead of its groups to others, if most have much quicker disks")
	}
	var r round
	for _, m := range w.members {
		if m.closed {
			continue
		}
		m.log.reread.tick()
		if w.ticks%viewTicks == 0 {
			m.askIfMember(&r)
			m.changed = true
			r.touch(m)
		}
		if !m.leading || !m.log.alone(m.host.Node) {
			m.shareCommitted(&r)
			m.tick()
			r.touch(m)
		}
		if len(m.wantVoters) > 0 && m.leading {
			m.reachVoters()
			r.touch(m)
		}
	}
	if len(r.touched) > 0 {
		w.runRound(&r)
	}
}

// tick advances the member by one tick.
func (m *member) tick() {
	m.applier.reads.tick()
	switch {
	case m.leading:
		m.raft.Tick()
		m.watchFollowers()
	case m.dismissed:
		return
	case m.unfit():
		m.watchDamaged()
		return
	default:
		m.watchLeader()
	}
	m.abortSlowTransfer()
	switch {
	case !m.leading:
	case !isMember(m.log.conf, m.host.Node): // it may have been elected with its own removal in its log
		m.handOver(nil)
	case m.unfit():
		m.yieldDamaged()
	default:
		m.yieldToQuicker()
		m.yieldIfStuck()
	}
}

// drive ticks until the host is closed.
func (h *Host) drive() {
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	for before := time.Now(); ; before = time.Now() {
		select {
		case <-ticker.C:
			h.offerTicks(time.Since(before))
		case <-h.closed:
			return
		}
	}
}

// offerTicks ticks all workers; after is the time since the previous tick. A process that was frozen is treated like a stalled disk: if it
// froze repeatedly and got the leadership back in between, each freeze would cost an election.
func (h *Host) offerTicks(after time.Duration) {
	for _, w := range h.workers {
		if after >= stallTicks*tickEvery {
			w.call(func() { w.disk.remember(stallTicks) })
		}
		w.offerTick()
	}
}
