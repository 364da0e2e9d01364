// Package cluster owns what the HTTP API of a node knows of its broker and of the other nodes, and what nodes ask each other. It does not say
// what they are asked about.
//
//  1. A Broker is what a broker hands over; Self is made of it, and all rooms of the API have it.
//  2. A room makes a Question for what it wants of other nodes, and says how this node answers it.
//  3. Question.Each and its neighbours ask; Self.Answer answers what others ask, with the same Questions.
package cluster

import (
	"context"
	"time"

	"github.com/warrenmq/warren/broker/management/api"
)

// Cluster is the nodes, as the API needs them. It carries bytes and knows nothing of what they say.
type Cluster struct {
	Self uint64
	// Nodes returns the nodes that belong to the cluster, this one too, by name.
	Nodes func() []Node
	// Ask asks another node, whose Server.Answer answers.
	Ask func(ctx context.Context, node uint64, question []byte) ([]byte, error)
	// Leader returns the node that most likely leads a group, 0 if nobody knows; Members those that hold it.
	Leader  func(group uint64) uint64
	Members func(group uint64) []uint64
	// Groups returns how the groups stand that have a member here; Wanted what each group is to be.
	Groups func() []GroupMember
	Wanted func() map[uint64]GroupWish
	// Refused returns the groups for which this node refuses what is new: they have had no leader for too long.
	Refused func() []uint64
	// Reach gives the error with which the cluster's metadata cannot be reached, nil if it can.
	Reach func(context.Context) error
	// Crowded tells that the store of the metadata is full, or soon will be; "" if it is not.
	Crowded func(context.Context) string
	// Bypassed returns the nodes that this one reaches only through another, and that other.
	Bypassed func() map[uint64]uint64
	// Standby returns the member of etcd that is used in place of this node's own; "" if none is.
	Standby func() string
	// Unreadable names the records of nodes and groups that cannot be read.
	Unreadable func() []string
	// Expiry is when the certificate for other nodes ends, and when the authority does that has signed it; zero for what is not known.
	Expiry func() (own, authority time.Time)
	// Forget takes a node that does not live out of the cluster for good.
	Forget func(ctx context.Context, node uint64) error
	// ForgetRest removes what is left of a node that is not among Nodes, and tells whether there was anything. It may be nil.
	ForgetRest func(ctx context.Context, name string) (found bool, err error)
	// Thawed reports whether this node was frozen, and has gone on within some time. Nil: nobody goes on without it.
	Thawed func(within time.Duration) bool
	// Drain notes that this node is to be spared, or no longer, and carries it out.
	Drain func(ctx context.Context, on bool) error
	// Vacate has a node give its members to others, or take its share again. It returns when that is decided; the data follow.
	Vacate func(ctx context.Context, node uint64, on bool) error
	// SetMember gives a group a member on a node, or takes it away. It returns when that is decided; the data follow.
	SetMember func(ctx context.Context, group, node uint64, on bool) error
	// Transfer makes another member the leader of a group, for good.
	Transfer func(ctx context.Context, group, to uint64) error
	// Renew lets a group begin anew without those that are lost: with what the survivor has, or, if that is 0, with nothing.
	Renew func(ctx context.Context, group, survivor uint64, lost []uint64) error
	// Rebalance returns the groups that are led here to those that should lead them, and tells how many.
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
	Drained       bool   // it is to lead nothing, and to have no clients
	Holds         bool   // it holds groups
	Protocol      uint64 // that it speaks with other nodes
	FirstRelease  bool   // that is what it runs, or ran last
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

// Single tells that there are no other nodes, and never are.
func (c *Cluster) Single() bool { return c.Wanted == nil }

// Era is how often a group has begun anew.
func (c *Cluster) Era(group uint64) uint64 {
	if c.Single() {
		return 0
	}
	return c.Wanted()[group].Era
}

// ErrAlone is for whoever wants something that takes a cluster.
var ErrAlone = api.BadRequest("this node belongs to no cluster")

// GroupMember is how a group stands, as its member on one node sees it.
type GroupMember struct {
	Group     uint64   `json:"group"`
	Era       uint64   `json:"era"`    // how often it has begun anew
	Leader    uint64   `json:"leader"` // 0: not known
	Term      uint64   `json:"term"`
	Voters    []uint64 `json:"voters"`
	Learners  []uint64 `json:"learners"`
	Last      uint64   `json:"last"`      // index of the newest entry
	LastTerm  uint64   `json:"last_term"` // and its term
	Committed uint64   `json:"committed"` // and of the newest that is
	Applied   uint64   `json:"applied"`
	Written   uint64   `json:"written"` // index of the newest entry on the disk
	Snapshot  uint64   `json:"snapshot"`
	// Peers is what the leader knows of the others.
	Peers []GroupPeer `json:"peers,omitempty"`
}

// GroupPeer is another member, as the leader sees it.
type GroupPeer struct {
	Node     uint64 `json:"node"`
	Match    uint64 `json:"match"` // it has the log up to here
	State    string `json:"state"`
	SilentMs int64  `json:"silent_ms"` // since when nothing was heard of it
	// Behind: it lacks what only this leader has kept, or is being sent everything. That may be few entries, and take long.
	Behind bool `json:"behind,omitempty"`
}

// GroupWish is what a group is to be.
type GroupWish struct {
	Members   []uint64 // that are to hold it
	Size      int      // how many are to, as soon as there are as many nodes
	Reachable int      // how many are to, with the nodes there are
	Alone     uint64   // the node that is the only one to hold it, or the only one that certainly has all of it; 0: there are others
	Era, Kept uint64   // how often it has begun anew, and with what which node had the last time; 0: with nothing
}

// Short reports whether so many members are fewer than there are to be.
func (w *GroupWish) Short(members int) bool { return members < w.Reachable }

// thawTime is how long a node that was frozen takes to read what other nodes have sent meanwhile.
const thawTime = time.Second

// TakesOrders reports whether this node does what operators want of it through other nodes. What has waited through a freeze would be done all at
// once, in any order, and also if it was given up.
func (c *Cluster) TakesOrders() bool { return c.Thawed == nil || !c.Thawed(thawTime) }
