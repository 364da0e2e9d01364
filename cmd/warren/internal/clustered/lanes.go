package clustered

import (
	"io"

	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/cluster/transport"
)

// handler dispatches what other nodes send.
type handler struct{ *Node }

// Receive implements transport.Handler.
func (h handler) Receive(from uint64, on transport.Lane, data []byte) {
	switch on {
	case transport.Raft, transport.Pulse:
		h.host.Receive(from, data)
		return
	case transport.Notes:
		h.metadata.receive(from, data)
		return
	}
	if b := h.broker.Load(); b != nil {
		b.Receive(from, data)
	} else if on == transport.Asks {
		peers.Refuse(lane{h.network, on}, from, data)
	}
}

// Found implements transport.Handler.
func (h handler) Found(peer uint64, lane transport.Lane) {
	if lane == transport.Notes {
		h.current.soon()
	}
	if lane == transport.Calls {
		h.living.reached(peer, true)
	}
	if b := h.broker.Load(); b != nil && lane == transport.Calls {
		b.Found(peer)
	}
}

// Lost implements transport.Handler.
func (h handler) Lost(peer uint64, lane transport.Lane) {
	if lane == transport.Raft {
		h.host.Lost(peer)
	}
	if lane != transport.Calls {
		return
	}
	if b := h.broker.Load(); b != nil {
		b.Lost(peer)
		h.metadata.ShutOut()
	}
	h.living.reached(peer, false)
}

// Stream implements transport.Handler.
func (h handler) Stream(from uint64, r io.Reader) error { return h.host.ReceiveStream(from, r) }

// raft is the transport as raftlog sees it.
type raft struct{ *transport.Transport }

// Send implements raftlog.Network. What is lost is sent again.
func (r raft) Send(to uint64, parts [][]byte, urgent bool) {
	if !urgent || r.Transport.Send(to, transport.Pulse, parts...) != nil {
		_ = r.Transport.Send(to, transport.Raft, parts...)
	}
}

// lane is the transport as the broker sees it. There is one for messages that must arrive in order, and one for requests.
type lane struct {
	*transport.Transport
	number transport.Lane
}

// Send implements link.Peers.
func (l lane) Send(node uint64, parts ...[]byte) error {
	return l.Transport.Send(node, l.number, parts...)
}

// After implements peers.Queued.
func (l lane) After(node uint64, then func()) { l.Transport.After(node, l.number, then) }
