package clustered

import (
	"github.com/warrenmq/warren/cluster/copies"
	"github.com/warrenmq/warren/cluster/raftlog"
)

// member is the node as the owner of its copies of groups sees it: what is stored of them, and what can be asked for.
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
func (m member) Look() { m.node.look() }

// Spare implements copies.Member.
func (m member) Spare() { m.node.giveWay() }

// look has the controller look at once.
func (n *Node) look() {
	select {
	case n.again <- struct{}{}:
	default: // it is about to
	}
}
