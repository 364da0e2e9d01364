package link

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
)

// Each session has a window, but a thousand windows together exceed what a connection can queue: it would be dropped, and everything
// resent. A group therefore limits the delivery bytes that are queued for the connection to a node. The rest stay in its log.
const (
	outflowMax  = 8 << 20
	outflowStep = outflowMax / 4 // after this many bytes it asks to be notified when they have been sent
)

// outflow is the bytes of a group's events that are queued for the connection to a node. Guarded by the host's lock.
type outflow struct {
	bytes    int
	unmarked int // the newest of these, for which no notification is requested yet
	parked   map[queue.SessionKey]struct{}
}

// hasOutflowRoom reports whether deliveries to a session of a node may be sent. If not, the group is notified once they may. The caller holds the lock.
func (h *host) hasOutflowRoom(node uint64, to queue.SessionKey) bool {
	o := h.outflows[node]
	if o == nil || o.bytes < outflowMax {
		return true
	}
	o.parked[to] = struct{}{}
	return false
}

// countSent counts bytes that were queued for a node.
func (h *host) countSent(node uint64, bytes int) {
	lane, waits := h.links.Brokers.Lane.(peers.Queued)
	if !waits {
		return
	}
	h.mu.Lock()
	o := h.outflows[node]
	if o == nil {
		o = &outflow{parked: map[queue.SessionKey]struct{}{}}
		h.outflows[node] = o
	}
	o.bytes, o.unmarked = o.bytes+bytes, o.unmarked+bytes
	marked := o.unmarked
	if marked < outflowStep {
		h.mu.Unlock()
		return
	}
	o.unmarked = 0
	h.mu.Unlock()
	lane.After(node, func() { h.countFlushed(o, marked) })
}

// countFlushed is called when queued bytes have been sent.
func (h *host) countFlushed(o *outflow, bytes int) {
	var woken []queue.SessionKey
	h.mu.Lock()
	if o.bytes -= bytes; o.bytes < outflowMax {
		woken = slices.Collect(maps.Keys(o.parked))
		clear(o.parked)
	}
	h.mu.Unlock()
	if local := h.links.Local(h.group); local != nil && len(woken) > 0 {
		local.TakeTurns(woken)
	}
}
