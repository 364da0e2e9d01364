package attach

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/store/oplog"
)

// Server is the leader's state for the sessions of other nodes that are attached to a group.
type Server struct {
	actions
	node        uint64
	leading     bool
	asked       map[uint64]uint64           // the newest epoch that each node has requested
	ending      map[uint64]uint64           // by node: the newest such epoch when the end of its sessions was proposed, see End
	attachments map[uint64]*attachment      // by node
	forwarders  map[queue.SessionKey]uint64 // the node of each remote forwarder whose key does not contain it
	barriers    map[uint64]barrier          // waits for newer metadata, by number
	last        uint64                      // number of the newest barrier
}

// attachment is the attachment of a node.
type attachment struct {
	epoch    uint64
	sessions map[queue.SessionKey]*remoteSession
	held     []Proposal // proposals from a newer metadata revision than this node has
	waived   int64      // proposals up to this revision do not wait again
}

// remoteSession is a session of another node.
type remoteSession struct {
	proposed uint64 // number of its last batch
	inFlight int    // bytes sent to it and not yet consumed
	waits    bool   // the group has more deliveries for it
}

// remoteWindow is how many bytes may be in flight to a session of another node.
const remoteWindow = 1 << 20

// Proposal is a batch of a remote session. Revision is the metadata revision that its node had.
type Proposal struct {
	Epoch    uint64
	Revision int64
	Batch    oplog.Batch
}

// NewServer makes a Server without sessions, for a group of this node.
func NewServer(node uint64) *Server {
	return &Server{
		node: node, asked: map[uint64]uint64{}, ending: map[uint64]uint64{}, attachments: map[uint64]*attachment{},
		forwarders: map[queue.SessionKey]uint64{}, barriers: map[uint64]barrier{},
	}
}

// Leading reports whether the group is led here.
func (s *Server) Leading() bool { return s.leading }

// Sessions returns the number of remote sessions that the Server keeps state for.
func (s *Server) Sessions() (n int) {
	for _, a := range s.attachments {
		n += len(a.sessions)
	}
	return n
}

// Leads records whether the group is led here. On losing the leadership, it notifies all nodes that asked to attach.
func (s *Server) Leads(leading bool) {
	if s.leading = leading; leading {
		return
	}
	clear(s.forwarders) // the next leader learns of them again
	clear(s.attachments)
	for _, node := range slices.Sorted(maps.Keys(s.asked)) { // attached or not, so that none is left waiting for an answer
		s.refuse(node, s.asked[node])
	}
	clear(s.asked)
	clear(s.ending)
}

func (s *Server) refuse(node, epoch uint64) {
	s.do(Action{Kind: Refuse, Node: node, Epoch: epoch})
}

// Ask handles a node's request to attach. first is the lowest session number of the node's current life; outlived reports whether this node
// saw its previous life.
func (s *Server) Ask(from, epoch, first uint64, outlived bool, sessions []group.ResumingSession) {
	if !s.leading {
		s.refuse(from, epoch)
		return
	}
	s.asked[from] = epoch
	if first > 0 {
		down := queue.Encode(&queue.Down{Node: from, Last: first - 1, Lost: true, Outlived: outlived})
		s.do(Action{Kind: Propose, Node: from, Epoch: epoch, Batch: oplog.Batch{Data: down}})
	}
	s.do(Action{Kind: Attach, Node: from, Epoch: epoch, Sessions: sessions})
}

// Attach establishes a requested attachment, once the events that its sessions missed can be resent. It reports whether the request is
// still current; if so, the node must be notified before anything else is sent to it.
func (s *Server) Attach(from, epoch uint64, sessions []group.ResumingSession, last []uint64) bool {
	if s.asked[from] != epoch {
		return false
	}
	a := &attachment{epoch: epoch, sessions: map[queue.SessionKey]*remoteSession{}}
	for i := range sessions {
		if sessions[i].Key.Session != queue.NodeRecord {
			a.sessions[sessions[i].Key] = &remoteSession{proposed: last[i]}
		}
	}
	s.drop(from)
	s.attachments[from] = a
	return true
}

// Attached reports whether a node is attached under an epoch.
func (s *Server) Attached(node, epoch uint64) bool {
	a := s.attachments[node]
	return a != nil && a.epoch == epoch
}

// Propose accepts a batch of a remote session. revision is that of this node's metadata.
func (s *Server) Propose(from uint64, p Proposal, revision int64) {
	a := s.attachments[from]
	if a == nil || a.epoch != p.Epoch {
		s.refuse(from, p.Epoch) // it may not know yet that it must attach again
		return
	}
	if s.mustWait(from, a, p, revision) {
		return
	}
	if p.Revision > revision {
		s.proposeKnows(from, a, p.Revision)
	}
	s.propose(from, a, p)
}

// propose submits a batch to the group.
func (s *Server) propose(from uint64, a *attachment, p Proposal) {
	if p.Epoch <= s.ending[from] {
		return
	}
	key := queue.SessionKey{Node: p.Batch.From.Node, Session: p.Batch.From.Session}
	if key.Node == queue.Forwarders { // its batches have no order, and nothing is delivered to it
		if group.HomeOf(key) == 0 {
			s.forwarders[key] = from
		}
	} else {
		r := a.sessions[key]
		if r == nil {
			r = &remoteSession{}
			a.sessions[key] = r
		}
		if p.Batch.From.Seq > r.proposed+1 { // a batch is missing: the node must attach again
			s.Failed(from, p.Epoch)
			return
		}
		r.proposed = max(r.proposed, p.Batch.From.Seq)
	}
	s.do(Action{Kind: Propose, Node: from, Epoch: p.Epoch, Batch: p.Batch})
}

// Failed is called when the group has rejected something that a node sent under an epoch. The node must attach again.
func (s *Server) Failed(from, epoch uint64) {
	s.forget(from, epoch)
	if s.Attached(from, epoch) {
		s.drop(from)
	}
	s.refuse(from, epoch)
}

// drop forgets an attachment. Deliveries to its sessions are not held back any more, and are discarded.
func (s *Server) drop(node uint64) {
	a := s.attachments[node]
	if a == nil {
		return
	}
	delete(s.attachments, node)
	for key, r := range a.sessions {
		s.wake(key, r)
	}
}

func (s *Server) wake(key queue.SessionKey, r *remoteSession) {
	if r.waits {
		r.waits = false
		s.do(Action{Kind: Wake, Session: key})
	}
}

// NodeOf returns the node of a session; elsewhere is false if it is this one.
func (s *Server) NodeOf(key queue.SessionKey) (node uint64, elsewhere bool) {
	node = key.Node
	if node == queue.Forwarders {
		if node = group.HomeOf(key); node == 0 {
			node = s.forwarders[key]
		}
	}
	return node, node != 0 && node != s.node
}

// Send records that bytes are sent to a remote session, and returns the epoch to send them under. If attached is false they are discarded.
func (s *Server) Send(node uint64, to queue.SessionKey, bytes int) (epoch uint64, attached bool) {
	a := s.attachments[node]
	if a == nil {
		return 0, false
	}
	if r := a.sessions[to]; r != nil {
		r.inFlight += bytes
	}
	return a.epoch, true
}

// Unsent is called when something could not be sent to a node. Its sessions must attach again to receive it.
func (s *Server) Unsent(node, epoch uint64) {
	if s.Attached(node, epoch) {
		s.drop(node)
	}
}

// Room reports whether a remote session has capacity for deliveries. If not, the group is woken once it has.
func (s *Server) Room(node uint64, to queue.SessionKey) bool {
	if a := s.attachments[node]; a != nil {
		if r := a.sessions[to]; r != nil && r.inFlight >= remoteWindow {
			r.waits = true
			return false
		}
	}
	return true
}

// Took records that a session has consumed bytes.
func (s *Server) Took(from, epoch uint64, of queue.SessionKey, bytes int) {
	if !s.Attached(from, epoch) {
		return
	}
	if r := s.attachments[from].sessions[of]; r != nil {
		if r.inFlight -= bytes; r.inFlight < remoteWindow {
			s.wake(of, r)
		}
	}
}

// Gone forgets a session that has ended.
func (s *Server) Gone(from, epoch uint64, key queue.SessionKey) {
	if !s.Attached(from, epoch) {
		return
	}
	a := s.attachments[from]
	if r := a.sessions[key]; r != nil {
		delete(a.sessions, key)
		s.wake(key, r)
	}
}

// End submits a Down for sessions of another node. If it covers the node's current life, further batches are discarded until the node has
// attached again: a first batch that it resubmitted behind the Down would be taken for that of a new session, and be applied twice. Earlier
// batches are still answered.
func (s *Server) End(down *queue.Down) {
	var epoch uint64
	if down.Last == queue.Everything {
		epoch = s.asked[down.Node]
		s.ending[down.Node] = epoch
	}
	s.do(Action{Kind: Propose, Node: down.Node, Epoch: epoch, Batch: oplog.Batch{Data: queue.Encode(down)}})
}

// NodeDown ends the attachment of a node that was presumed dead. If it is alive, it must attach again.
func (s *Server) NodeDown(node uint64) {
	delete(s.asked, node)
	delete(s.ending, node)
	if a := s.attachments[node]; a != nil {
		s.drop(node)
		s.refuse(node, a.epoch)
	}
}

// Lost forgets an unreachable node. Deliveries to it are not held back any more.
func (s *Server) Lost(node uint64) {
	delete(s.asked, node)
	delete(s.ending, node)
	s.drop(node)
}
