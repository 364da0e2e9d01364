package clustered

import (
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/cluster/raftlog"
)

// member is the node as package copies sees it: what is stored of its groups, and the requests that it takes.
type member struct {
	*raftlog.Host
	node *Node
}

var _ copies.Member = member{}

// Stuck implements copies.Member.
func (m member) Stuck() error { return m.node.Stuck() }

// Anew implements copies.Member.
func (m member) Anew(why error) { m.node.Anew(why) }

// Look implements copies.Member.
func (m member) Look() { m.node.wakeController() }

// Spare implements copies.Member.
func (m member) Spare() { m.node.markDrained() }

// wakeController has the placement controller run immediately.
func (n *Node) wakeController() {
	select {
	case n.again <- struct{}{}:
	default: // already requested
	}
}
