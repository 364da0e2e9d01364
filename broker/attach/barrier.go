package attach

import (
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// A frontend may know of a queue before the leader's node does, so its proposals wait until the leader's Catalog is as new. The wait is
// limited, because the leader may be partitioned from the metadata store. On timeout the group is told the frontend's revision, so that
// messages for a queue unknown to the leader are not mistaken for messages to a deleted one. An attachment never waits twice for the same
// revision. That waiver does not extend to other attachments: its node may not have noticed yet that etcd was restored and counts revisions
// from scratch.

// barrierTime is how long a batch waits at most.
const barrierTime = 500 * time.Millisecond

// barrier is a wait for newer metadata.
type barrier struct {
	node     uint64
	of       *attachment
	revision int64
}

// mustWait holds a batch back if it must wait, and reports whether it did.
func (s *Server) mustWait(from uint64, a *attachment, p Proposal, revision int64) bool {
	if len(a.held) == 0 && p.Revision <= max(revision, a.waived) {
		return false
	}
	if n := len(a.held); n == 0 || a.held[n-1].Revision < p.Revision { // otherwise it shares the previous batch's barrier
		s.last++
		s.barriers[s.last] = barrier{from, a, p.Revision}
		s.do(Action{Kind: Wait, Timer: Barrier, Number: s.last, After: barrierTime})
	}
	a.held = append(a.held, p)
	return true
}

// TimeOut is called when a batch has waited for barrierTime.
func (s *Server) TimeOut(number uint64) {
	b, is := s.barriers[number]
	delete(s.barriers, number)
	if !is || s.attachments[b.node] != b.of || len(b.of.held) == 0 || b.of.held[0].Revision > b.revision {
		return
	}
	s.proposeKnows(b.node, b.of, b.revision)
	b.of.waived = max(b.of.waived, b.revision)
	s.release(b.node, b.of, b.revision)
}

// proposeKnows reports a node's metadata revision to the group. If this proposal fails, those that follow it are dropped too.
func (s *Server) proposeKnows(node uint64, a *attachment, revision int64) {
	knows := queue.Encode(&queue.Knows{Revision: uint64(revision)})
	s.do(Action{Kind: Propose, Node: node, Epoch: a.epoch, Batch: oplog.Batch{Data: knows}})
}

// release submits, in order, the held batches that wait for the given revision or an earlier one.
func (s *Server) release(node uint64, a *attachment, revision int64) {
	for len(a.held) > 0 && a.held[0].Revision <= revision && s.attachments[node] == a {
		p := a.held[0]
		a.held = a.held[1:]
		s.propose(node, a, p)
	}
}

// Advanced is called when this node's metadata have a new revision.
func (s *Server) Advanced(revision int64) {
	for node, a := range s.attachments {
		s.release(node, a, revision)
	}
}
