package raftlog

import (
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
)

// A worker is blocked for as long as the store accepts no batch: while the store starts a new file of its write-ahead log, or waits for a
// flush. On a disk that publishers saturate, this lasts longer than an election timeout, repeatedly and on every node. To avoid losing
// leaders, the goroutine that drives the ticks stands in for the worker meanwhile, and sends heartbeats and heartbeat responses. These
// commit nothing and acknowledge nothing.

// standIn is the state that a worker shares with the goroutine that drives its ticks.
type standIn struct {
	due atomic.Uint64 // ticks that the worker has not seen yet
	lag atomic.Uint64 // of the disk, as the worker reported it at its last tick
}

// offerTick ticks the worker, or stands in for it if it is still blocked. Its members see a single tick for all that it has missed;
// otherwise they would think that all other members had been silent.
func (w *worker) offerTick() {
	missed := w.standIn.due.Add(1) - 1
	if missed == 0 {
		w.call(func() { w.tick(w.standIn.due.Swap(0)) })
	} else if missed%heartbeatTicks == 0 && missed < hangTicks {
		w.beatForMembers(max(w.standIn.lag.Load(), missed))
	}
}

// beatForMembers sends heartbeats or heartbeat responses for each member, based on its last published status. Reject marks these messages;
// in a response it also means that the member must not be made leader. It may run concurrently with the worker.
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

// noticeSuccessor ends a member's leadership on a heartbeat from a leader of a later term. The worker would do the same when it gets to the
// message, but until then the machine would answer from stale state. It may run concurrently with the worker.
func (m *member) noticeSuccessor(message *raftpb.Message) {
	if message.GetType() != raftpb.MsgHeartbeat || message.GetReject() { // a stand-in's heartbeat may never reach raft
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.following && !m.closing && m.elected != 0 && m.elected < message.GetTerm() {
		m.dropProposals()
		m.applier.do(func() { m.applier.machine.Lead(false) })
	}
}

// ignoresStandIn reports whether a message stands in for a leader that has been blocked for much longer than a write takes here. That
// counts as silence, so a majority with faster disks elects another leader.
func (m *member) ignoresStandIn(message *raftpb.Message) bool {
	return message.GetType() == raftpb.MsgHeartbeat && message.GetReject() && muchSlower(message.GetLogTerm(), m.worker.disk.report().recent)
}
