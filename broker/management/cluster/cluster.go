// Package cluster gives a node's HTTP API access to its broker and to the other nodes, and carries the questions that nodes ask each other.
// It does not define what the questions are about.
//
//  1. The broker supplies a Broker. Self is built from it, and shared by all packages of the API.
//  2. A package creates a Question for what it needs from other nodes, with the function that answers it on this node.
//  3. Question.Each and related methods ask; Self.Answer answers other nodes, using the same Questions.
package cluster

import (
	"context"
	"net"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
)

// Cluster is the API's interface to the cluster. It carries questions and answers as opaque bytes.
type Cluster struct {
	Self uint64
	// Addr is where this node listens for the others. Nil: it does not.
	Addr net.Addr
	// Nodes returns the nodes of the cluster, including this one, sorted by name.
	Nodes func() []Node
	// Ask sends a question to another node, where Self.Answer answers it.
	Ask func(ctx context.Context, node uint64, question []byte) ([]byte, error)
	// Leader returns the node that most likely leads a group, or 0 if unknown. Members returns the nodes that hold the group.
	Leader  func(group uint64) uint64
	Members func(group uint64) []uint64
	// Groups returns the status of this node's members. Wanted returns the desired state of every group.
	Groups func() []GroupMember
	Wanted func() map[uint64]GroupWish
	// Refused returns the groups for which this node rejects new work, because they have had no leader for too long.
	Refused func() []uint64
	// Reach returns an error if the cluster's metadata store is unreachable.
	Reach func(context.Context) error
	// SurveyEtcd returns a warning if the metadata store is full or nearly full, and the members of an external etcd that do not answer.
	SurveyEtcd func(context.Context) (crowding string, silent []string)
	// Bypassed maps each node that this node reaches only through a relay to the relaying node.
	Bypassed func() map[uint64]uint64
	// Relays reports whether this node is such a relay. It may be nil.
	Relays func() bool
	// Standby returns the member of etcd that is used in place of this node's own; "" if none is.
	Standby func() string
	// LacksRoom reports whether the copy of a group that this node is to hold has not fitted on its disk.
	LacksRoom func() bool
	// Unreadable names the records of nodes and groups that cannot be read.
	Unreadable func() []string
	// Expiry returns when the inter-node certificate and the authority that signed it expire; zero if unknown.
	Expiry func() (own, authority time.Time)
	// EtcdExpiry returns when a separate certificate for etcd expires; zero if there is none. It may be nil.
	EtcdExpiry func() time.Time
	// Forget permanently removes a node that is down from the cluster.
	Forget func(ctx context.Context, node uint64) error
	// ForgetRest removes the remains of a node that is not among Nodes, and reports whether there were any. It may be nil.
	// Unless the node has just been forgotten, it must not be running.
	ForgetRest func(ctx context.Context, name string, forgotten bool) (found bool, err error)
	// EtcdNodes returns the running nodes that may be able to remove a member of etcd, if it exists and this node cannot. It may be nil.
	EtcdNodes func(ctx context.Context, member string) []uint64
	// Thawed reports whether this node resumed from a freeze within the given time. Nil: there are no other nodes to carry on without it.
	Thawed func(within time.Duration) bool
	// Drain records whether this node is drained, and applies the change.
	Drain func(ctx context.Context, on bool) error
	// Vacate moves a node's members to other nodes, or lets it take its share again. It returns once the decision is made; the data moves later.
	Vacate func(ctx context.Context, node uint64, on bool) error
	// SetMember adds or removes a group's member on a node. It returns once the decision is made; the data moves later.
	SetMember func(ctx context.Context, group, node uint64, on bool) error
	// Transfer permanently makes another member the leader of a group.
	Transfer func(ctx context.Context, group, to uint64) error
	// Renew starts a group's next era without the lost members: with the survivor's data, or empty if survivor is 0. It fails unless
	// the group is still in era. reserve becomes GroupWish.Reserve.
	Renew func(ctx context.Context, group, era, survivor, reserve uint64, lost []uint64) error
	// ReadCopy waits until this node has tried to enter an era of a group, and then searches its copy for damage, if that is open.
	ReadCopy func(ctx context.Context, group, era uint64) error
	// Rebalance transfers the groups led on this node to their preferred leaders, and returns how many.
	Rebalance func() int
	// RebalanceGroups does so for some groups only.
	RebalanceGroups func(groups []uint64) int
}

// Node is a node of the cluster.
type Node struct {
	ID            uint64
	Name, Address string
	Zone          string
	Alive         bool
	Drained       bool   // it should have no leaders and no clients
	Holds         bool   // it holds groups
	Protocol      uint64 // its inter-node protocol version
	FirstRelease  bool   // it runs, or last ran, the first release
}

// Alone is a cluster of one node.
func Alone(name string, self uint64) *Cluster {
	return &Cluster{
		Self: self, Nodes: func() []Node { return []Node{{ID: self, Name: name, Alive: true, Holds: true}} },
		Ask:    func(context.Context, uint64, []byte) ([]byte, error) { return nil, ErrNoAnswer },
		Drain:  func(context.Context, bool) error { return ErrAlone },
		Leader: func(uint64) uint64 { return self }, Members: func(uint64) []uint64 { return []uint64{self} },
	}
}

// Single reports whether this is a standalone broker, which never has other nodes.
func (c *Cluster) Single() bool { return c.Wanted == nil }

// Era returns a group's era, which rises when it is renewed.
func (c *Cluster) Era(group uint64) uint64 {
	if c.Single() {
		return 0
	}
	return c.Wanted()[group].Era
}

// ErrAlone rejects a request that requires a cluster.
var ErrAlone = api.BadRequest("this node belongs to no cluster")

// GroupMember is the status of a group, as seen by its member on one node.
type GroupMember struct {
	Group     uint64   `json:"group"`
	Era       uint64   `json:"era"`    // rises when the group is renewed
	Leader    uint64   `json:"leader"` // 0: not known
	Term      uint64   `json:"term"`
	Voters    []uint64 `json:"voters"`
	Learners  []uint64 `json:"learners"`
	Last      uint64   `json:"last"`      // index of the newest entry
	LastTerm  uint64   `json:"last_term"` // and its term
	Committed uint64   `json:"committed"` // index of the newest committed entry
	Applied   uint64   `json:"applied"`
	Written   uint64   `json:"written"` // index of the newest entry on the disk
	Snapshot  uint64   `json:"snapshot"`
	// Peers is the leader's view of the other members.
	Peers []GroupPeer `json:"peers,omitempty"`
}

// GroupPeer is another member, as the leader sees it.
type GroupPeer struct {
	Node     uint64 `json:"node"`
	Match    uint64 `json:"match"` // its log matches the leader's up to this index
	State    string `json:"state"`
	SilentMs int64  `json:"silent_ms"` // time since its last message
	// Behind means that it lacks entries that only this leader has kept, or is being sent a snapshot. Catching up may take long even if few
	// entries are missing.
	Behind bool `json:"behind,omitempty"`
}

// GroupWish is the desired state of a group.
type GroupWish struct {
	Members   []uint64 // the nodes that should hold it
	Former    []uint64 // the nodes that are to leave it, and may still hold it
	Size      int      // desired number of members, given enough nodes
	Reachable int      // desired number of members with the current nodes
	Alone     uint64   // the only node that holds it, or the only one certain to have all its data; 0: there are others
	Era, Kept uint64   // its era, and the node whose data the last renewal kept; 0: none
	Reserve   uint64   // a node that keeps its copy of an earlier era, closed, in case Kept is lost too; 0: none
}

// Short reports whether this many members are fewer than desired.
func (w *GroupWish) Short(members int) bool { return members < w.Reachable }

// thawTime is how long a node takes after a freeze to read what other nodes sent meanwhile.
const thawTime = time.Second

// TakesOrders reports whether this node executes operator commands relayed by other nodes. It does not right after a freeze: the queued
// commands would all run at once, in any order, including those that the sender has abandoned.
func (c *Cluster) TakesOrders() bool { return c.Thawed == nil || !c.Thawed(thawTime) }

// AwaitThaw waits if this node has just resumed from a freeze: it may not know yet that other nodes lead its groups.
func (c *Cluster) AwaitThaw(ctx context.Context) {
	if c.TakesOrders() {
		return
	}
	select {
	case <-time.After(thawTime):
	case <-ctx.Done():
	}
}
