package attach

import (
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// A frontend may know of a queue before the leader's node does: what it proposes waits until the leader's Catalog is as new.
// It does not wait for ever: the leader's metadata may be cut off. Then the group is told how new the frontend's are, so that
// what is for a queue that the leader does not know is not taken for something that came too late. For the same revision no
// attachment waits twice. It says nothing about others: its node may not have noticed yet that etcd was restored, and counts anew.

// barrierTime is how long a batch waits at most.
const barrierTime = 500 * time.Millisecond

// barrier is a wait for newer metadata.
type barrier struct {
	node     uint64
	of       *attachment
	revision int64
}

// mustWait keeps a batch back if it must wait, and tells whether it did.
func (s *Server) mustWait(from uint64, a *attachment, p Proposal, revision int64) bool {
	if len(a.held) == 0 && p.Revision <= max(revision, a.waived) {
		return false
	}
	if n := len(a.held); n == 0 || a.held[n-1].Revision < p.Revision { // else it goes with the one before
		s.last++
		s.barriers[s.last] = barrier{from, a, p.Revision}
		s.do(Action{Kind: Wait, Timer: Barrier, Number: s.last, After: barrierTime})
	}
	a.held = append(a.held, p)
	return true
}

// TimeOut is told that a batch has waited long enough.
func (s *Server) TimeOut(number uint64) {
	b, is := s.barriers[number]
	delete(s.barriers, number)
	if !is || s.attachments[b.node] != b.of || len(b.of.held) == 0 || b.of.held[0].Revision > b.revision {
		return
	}
	s.tell(b.node, b.of, b.revision)
	b.of.waived = max(b.of.waived, b.revision)
	s.release(b.node, b.of, b.revision)
}

// tell tells the group how new the metadata are that a node has. It goes with what comes behind it, or that does not go either.
func (s *Server) tell(node uint64, a *attachment, revision int64) {
	knows := queue.Encode(&queue.Knows{Revision: uint64(revision)})
	s.do(Action{Kind: Propose, Node: node, Epoch: a.epoch, Batch: oplog.Batch{Data: knows}})
}

// release hands in the batches, in order, that wait for a revision or one before.
func (s *Server) release(node uint64, a *attachment, revision int64) {
	for len(a.held) > 0 && a.held[0].Revision <= revision && s.attachments[node] == a {
		p := a.held[0]
		a.held = a.held[1:]
		s.propose(node, a, p)
	}
}

// Advanced is told that the metadata of this node have a new revision.
func (s *Server) Advanced(revision int64) {
	for node, a := range s.attachments {
		s.release(node, a, revision)
	}
}
