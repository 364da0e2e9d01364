package link

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/broker/peers"
	"github.com/warrenmq/warren/broker/queue"
)

// Each session has a window, but a thousand windows together are more than a connection lets wait: it would be given up, and all of it sent again.
// So a group has only so many bytes of deliveries waiting for the way to a node. The others stay in its log.
const (
	outflowMax  = 8 << 20
	outflowStep = outflowMax / 4 // after so many it asks to be told when they have left
)

// outflow is the deliveries of a group that wait for the way to a node. Guarded by the host's lock.
type outflow struct {
	bytes    int
	unmarked int // the newest of these, of whose leaving nobody tells yet
	parked   map[queue.SessionKey]struct{}
}

// hasWay reports whether deliveries to a session of a node may be sent. If not, the group is told when. The lock is held.
func (h *host) hasWay(node uint64, to queue.SessionKey) bool {
	o := h.outflows[node]
	if o == nil || o.bytes < outflowMax {
		return true
	}
	o.parked[to] = struct{}{}
	return false
}

// flowed counts bytes that were sent to a node.
func (h *host) flowed(node uint64, bytes int) {
	lane, waits := h.links.Brokers.Lane.(peers.Queued)
	if !waits || bytes == 0 {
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
	lane.After(node, func() { h.left(o, marked) })
}

// left is told that bytes wait no more.
func (h *host) left(o *outflow, bytes int) {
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
