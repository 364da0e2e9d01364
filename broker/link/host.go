package link

import (
	"github.com/warrenmq/warren/broker/attach"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/queue"
)

// host connects a group that may be led here to the sessions of other nodes: it drives an attach.Server. The group's own goroutine sends
// its events to them, after the reply that attached their node.
type host struct {
	driver
	links     *Links
	group     uint64
	server    *attach.Server
	outflows  map[uint64]*outflow // by node
	unbundled map[uint64]bool     // whether a node has last asked to attach without taking bundles
	turn      chan struct{}       // held from checking an attachment to sending its events: see lost
}

func newHost(l *Links, id uint64) *host {
	h := &host{
		links: l, group: id, server: attach.NewServer(l.Node), outflows: map[uint64]*outflow{}, unbundled: map[uint64]bool{}, turn: make(chan struct{}, 1),
	}
	h.init(h.server, h.carry)
	return h
}

// step calls the server, and carries out the resulting actions.
func (h *host) step(something func(s *attach.Server)) {
	h.mu.Lock()
	something(h.server)
	h.finish()
}

func (h *host) leading() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.server.Leading()
}

// nodeOf returns the node of a session; elsewhere is false if it is this one.
func (h *host) nodeOf(key queue.SessionKey) (node uint64, elsewhere bool) {
	if key.Node != queue.Forwarders {
		return key.Node, key.Node != h.links.Node
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.server.NodeOf(key)
}

// pass sends the parcels for sessions of other nodes, and returns the rest in the same memory.
func (h *host) pass(parcels []group.Parcel) (here []group.Parcel) {
	here = parcels[:0]
	open := map[uint64]bundle{} // by node
	for _, p := range parcels {
		if node, elsewhere := h.nodeOf(p.To); elsewhere {
			b := open[node]
			h.add(node, &b, p)
			open[node] = b
		} else {
			here = append(here, p)
		}
	}
	for node, b := range open {
		h.flush(node, &b)
	}
	return here
}

// add puts a parcel into the open bundle of a node, if the node is attached.
func (h *host) add(node uint64, b *bundle, p group.Parcel) {
	if !b.takes(p) {
		h.flush(node, b) // first: a failure ends the attachment, so that nothing follows the gap
	}
	h.mu.Lock()
	epoch, attached := h.server.Send(node, p.To, bytesOf(p.Events))
	shares := !h.unbundled[node]
	h.mu.Unlock()
	if !attached {
		return
	}
	if epoch != b.epoch { // the node would drop what is of another epoch
		*b = bundle{group: h.group, epoch: epoch, shares: shares}
	}
	replaceOutcome(p.Events, queue.Unavailable, unreadable)
	b.add(p)
}

// flush sends a bundle, and empties it.
func (h *host) flush(node uint64, b *bundle) {
	switch {
	case b.parts == nil:
	case h.send(node, b):
		h.countSent(node, b.size())
	default:
		h.step(func(s *attach.Server) { s.Unsent(node, b.epoch) })
	}
	*b = bundle{}
}

// send sends a bundle unless its attachment has ended, and reports whether it did.
func (h *host) send(node uint64, b *bundle) bool {
	h.turn <- struct{}{}
	defer func() { <-h.turn }()
	return h.isAttached(node, b.epoch) && h.links.trySend(h.group, node, b.parts...)
}

func (h *host) isAttached(node, epoch uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.server.Attached(node, epoch)
}

// lost ends the attachment of a node whose connection is lost. It waits for a bundle that is being sent, which on the next connection would
// follow a gap.
func (h *host) lost(node uint64) {
	h.step(func(s *attach.Server) { s.Lost(node) })
	h.turn <- struct{}{}
	<-h.turn
}

func bytesOf(events []group.Event) (n int) {
	for i := range events {
		n += len(events[i].Data)
	}
	return n
}

func (h *host) room(to queue.SessionKey) (room, elsewhere bool) {
	node, elsewhere := h.nodeOf(to)
	if !elsewhere {
		return false, false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.server.Room(node, to) && h.hasOutflowRoom(node, to), true
}

// asked handles a node's request to attach.
func (h *host) asked(from uint64, m *attachMessage) {
	if h.links.eraDiffers(h.group, m.era) { // this node cannot name the leader of another era
		h.links.trySend(h.group, from, appendRefused(nil, h.group, m.epoch, 0))
		return
	}
	h.step(func(s *attach.Server) {
		if delete(h.unbundled, from); !m.bundles {
			h.unbundled[from] = true
		}
		s.Ask(from, m.epoch, m.first, h.links.Met(from, m.first-1), m.sessions)
	})
}

// resume resends what some consumers of a session have missed.
func (h *host) resume(from uint64, m *attachMessage) {
	if local := h.links.Local(h.group); local != nil {
		_ = local.Resume(m.sessions, func([]uint64) bool { return h.isAttached(from, m.epoch) }) // a closed log has no leader
	}
}

// carry carries out an action, and reports whether it succeeded.
func (h *host) carry(a *attach.Action) bool {
	local := h.links.Local(h.group)
	switch a.Kind {
	case attach.Propose:
		return local != nil && local.Propose(a.Batch) == nil
	case attach.Attach:
		return local != nil && h.attach(local, a.Node, a.Epoch, a.Sessions)
	case attach.Refuse:
		h.links.refuse(h.group, a.Node, a.Epoch)
	case attach.Wake:
		if local != nil {
			local.HasRoom(a.Session)
		}
	case attach.Wait:
		number := a.Number
		h.links.After(a.After, func() { h.step(func(s *attach.Server) { s.TimeOut(number) }) })
	}
	return true
}

// attach attaches a node, once the events that its sessions missed can be resent.
func (h *host) attach(local *group.Group, node, epoch uint64, sessions []group.ResumingSession) bool {
	return local.Attach(sessions, func(last []uint64) (wanted bool) {
		h.step(func(s *attach.Server) { wanted = s.Attach(node, epoch, sessions, last) })
		return wanted && h.links.trySend(h.group, node, appendAttached(nil, h.group, epoch, last))
	}) == nil
}
