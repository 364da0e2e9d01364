package raftlog

import (
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
)

// A worker is held up for as long as the store takes no batch: while it begins a new file of its write-ahead log, or waits for a flush. On a disk
// that publishers saturate this lasts longer than an election's time, on every node and again and again. So that it costs no leader, the goroutine
// that drives the ticks stands in for the worker meanwhile, with heartbeats and answers to them. These commit nothing and promise nothing.

// standIn is what a worker shares with the goroutine that drives its ticks.
type standIn struct {
	due atomic.Uint64 // ticks that the worker has not seen yet
	lag atomic.Uint64 // of the disk, as the worker reported it at its last tick
}

// offerTick has the worker tick, or stands in for it if it is still held up. Its members see one tick for all that it has missed: they would
// think that all others were silent.
func (w *worker) offerTick() {
	missed := w.standIn.due.Add(1) - 1
	if missed == 0 {
		w.call(func() { w.tick(w.standIn.due.Swap(0)) })
	} else if missed%heartbeatTicks == 0 && missed < hangTicks {
		w.beatForMembers(max(w.standIn.lag.Load(), missed))
	}
}

// beatForMembers says for each member that it is there, as it was last seen. Reject marks these messages: of an answer it also says that
// the member is not to be handed the lead. It is safe beside the worker.
func (w *worker) beatForMembers(lag uint64) {
	var out outbox
	h := w.host
	h.mu.Lock()
	for _, m := range h.open {
		s := m.view.Load()
		beat := func(kind raftpb.MessageType, to uint64) {
			out.add(m.address(), &raftpb.Message{
				Type: kind.Enum(), From: &h.Node, To: &to, Term: &s.Term, LogTerm: &lag, Reject: new(true), RejectHint: new(uint64(m.time.now())),
			})
		}
		if m.worker != w || s.Left {
			continue
		}
		for _, peer := range s.Peers {
			beat(raftpb.MsgHeartbeat, peer.Node)
		}
		if s.Leader != 0 && s.Leader != h.Node {
			beat(raftpb.MsgHeartbeatResp, s.Leader)
		}
	}
	h.mu.Unlock()
	out.send(h.Network)
}

// noticeSuccessor ends the lead of a member at a heartbeat of a later leader. Its worker would do the same when it gets to the message, and until
// then the machine would answer from a state that is no longer the group's. It is safe beside the worker.
func (m *member) noticeSuccessor(message *raftpb.Message) {
	if message.GetType() != raftpb.MsgHeartbeat || message.GetReject() { // raft may never hear those of a stand-in
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.following && !m.closing && m.elected != 0 && m.elected < message.GetTerm() {
		m.dropProposals()
		m.applier.do(func() { m.applier.machine.Lead(false) })
	}
}

// ignoresStandIn reports whether a message stands in for a leader that is held up for much longer than a write takes here. That counts as silence,
// so a majority with quicker disks elects another.
func (m *member) ignoresStandIn(message *raftpb.Message) bool {
	return message.GetType() == raftpb.MsgHeartbeat && message.GetReject() && muchSlower(message.GetLogTerm(), m.worker.disk.report().recent)
}
