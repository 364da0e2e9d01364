package link

import (
	"slices"
	"sync"

	"github.com/warrenmq/warren/broker/peers"
)

// noEpoch marks a refusal that answers no request: its sender has resigned. No route has this epoch, so the first release ignores it.
const noEpoch = 0

// claims records the announcements of leaders. A node outside a group has no other source until its sessions use the group.
// It is safe for concurrent use.
type claims struct {
	mu sync.Mutex          // guards what follows
	of map[uint64][]uint64 // nodes by group, newest last; a deposed leader may announce itself after its successor, and resign later
}

// set records whether a node claims to lead a group.
func (c *claims) set(id, node uint64, leads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(id, node)
	if leads {
		c.of[id] = append(c.of[id], node)
	}
}

// forget drops all claims of a node. It repeats them on a new connection.
func (c *claims) forget(node uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.of {
		c.remove(id, node)
	}
}

func (c *claims) remove(id, node uint64) {
	if c.of[id] = slices.DeleteFunc(c.of[id], func(n uint64) bool { return n == node }); len(c.of[id]) == 0 {
		delete(c.of, id)
	}
}

// newest returns the node that claimed a group last, 0 if none does.
func (c *claims) newest(id uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if nodes := c.of[id]; len(nodes) > 0 {
		return nodes[len(nodes)-1]
	}
	return 0
}

// announce tells a node whether a group is led here. Its sessions may be attached to a frozen leader, and would not ask by themselves.
func (l *Links) announce(id, node uint64) {
	l.announcing.Lock()
	defer l.announcing.Unlock()
	if l.Leading(id) {
		l.trySend(id, node, peers.AppendNumbers([]byte{kindLeads}, id))
	} else {
		l.trySend(id, node, appendRefused(nil, id, noEpoch, 0))
	}
}
