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
	links    *Links
	group    uint64
	server   *attach.Server
	outflows map[uint64]*outflow // by node
}

func newHost(l *Links, id uint64) *host {
	h := &host{links: l, group: id, server: attach.NewServer(l.Node), outflows: map[uint64]*outflow{}}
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

// pass sends events to a session if it is on another node, and reports whether it is.
func (h *host) pass(to queue.SessionKey, events []group.Event) bool {
	node, elsewhere := h.nodeOf(to)
	if !elsewhere {
		return false
	}
	replaceOutcome(events, queue.Unavailable, unreadable)
	bytes := bytesOf(events)
	h.mu.Lock()
	epoch, attached := h.server.Send(node, to, bytes)
	h.mu.Unlock()
	switch {
	case !attached:
	case h.links.trySend(h.group, node, eventParts(h.group, epoch, to, events)...):
		h.countSent(node, bytes)
	default:
		h.step(func(s *attach.Server) { s.Unsent(node, epoch) })
	}
	return true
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
	h.step(func(s *attach.Server) { s.Ask(from, m.epoch, m.first, h.links.Met(from, m.first-1), m.sessions) })
}

// resume resends what some consumers of a session have missed.
func (h *host) resume(from uint64, m *attachMessage) {
	if local := h.links.Local(h.group); local != nil {
		_ = local.Resume(m.sessions, func([]uint64) bool { // a closed log has no leader
			h.mu.Lock()
			defer h.mu.Unlock()
			return h.server.Attached(from, m.epoch)
		})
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
