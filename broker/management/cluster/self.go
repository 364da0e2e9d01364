package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/management/api"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/broker/usage"
	"github.com/warrenmq/warren/store/format"
)

// Broker is what the API needs of the broker.
type Broker struct {
	Editor    *topology.Editor
	Authority *auth.Authority
	Registry  *session.Registry
	Alarms    *limits.Alarms
	// Nodes are the nodes of the cluster. Nil: a standalone broker.
	Nodes *Cluster
	// Upgrade says which format is in force. Nil: the newest.
	Upgrade format.Upgrade
	// Groups returns the groups that are led on this node.
	Groups func() []*group.Group
	// Copy returns this node's copy of a group, whether leader or follower, or nil if there is none.
	Copy func(group uint64) *group.Group
	// Damage returns the groups whose stored data is damaged, and where: see group.Serves. Nil: there are none.
	Damage func() map[uint64]error
	// Stuck reports damage that lasts as long as the data directory. Nil: there is none.
	Stuck func() error
	// Stalled returns how long writes have been stalled on the disk. Nil: never.
	Stalled func() time.Duration
	// Dial opens an AMQP connection to the broker itself, on behalf of a peer.
	Dial func(peer net.Addr) net.Conn
	// Deposit puts messages into their queues, without routing them again, and returns which were rejected.
	Deposit func(context.Context, []jsonline.Message) (refused []int, err error)
	// Revisit notifies a queue that it is being redeclared. If the queue had already deleted itself, it is gone from the metadata when
	// Revisit returns. Nil: no queue deletes itself.
	Revisit func(context.Context, *topology.Queue) (ended bool, err error)
	// Refused returns a letter in a queue's outbox that its targets reject, or 0 if there is none. Nil: never.
	Refused func(group uint64, id queue.ID) (letter uint64)
	// MessageMax returns the maximum size of a message body, in bytes.
	MessageMax func() uint64
	// FrameMax returns the maximum size of a frame, in bytes. It bounds a message's properties.
	FrameMax func() uint32
	// Listeners returns the addresses the node listens on.
	Listeners func() []Listener
	// Limits returns the memory use above which, and the free disk space below which, publishers are blocked, in bytes. 0: no limit.
	Limits func() (memory, diskFree uint64)
	// DiskAlarmLimit returns the free disk space below which publishers are blocked just now. It can be more than Limits says.
	DiskAlarmLimit func() uint64
	Identity
	// Keys are the keys of encrypted vhosts. Nil: there are none.
	Keys *sealing.Keys
	// Resealed returns this node's progress in resealing a vhost with its newest key.
	Resealed func(vhost string) Resealing
	// Usage is the billing data. Nil: usage is not counted.
	Usage *Usage
	// Audit records clients' changes and exports.
	Audit  *audit.Log
	Logger zerolog.Logger
	Clock  func() int64 // milliseconds since the epoch
}

// Identity is what the node reports about itself.
type Identity struct {
	Node             string // its name
	Cluster          string // the cluster's name, unless a user has set another
	Product, Version string // as clients expect them
	Own              string // Warren's version
	DataDir          string
	DefaultQueueType string
	MaxConnections   int // 0: no limit
	TargetNodes      int // how many nodes the cluster is to have. 0: any
	LogFiles         []string
	ConfigFiles      []string
	Settings         func() map[string]string // what the operator has set, without secrets
	Forbidden        map[string]bool          // deprecated features that are not permitted
	Started          time.Time

	ClusterTags, NodeTags map[string]string // the operator's labels
}

// Listener is an address that a node listens on.
type Listener struct {
	Protocol string // amqp, amqp/ssl, http, …
	Addr     net.Addr
	Expiry   time.Time // of the first certificate to expire; zero without TLS
}

// Usage is this node's access to the billing data.
type Usage struct {
	Tally  *usage.Tally
	Ledger *usage.Ledger
	Groups func() []uint64 // all groups in the cluster that count usage
	Now    func() int64    // in milliseconds
	Keep   time.Duration   // how long the hourly records are kept
}

// Resealing is a node's progress in resealing its stored messages after a vhost has received a new key.
type Resealing struct {
	Node       string `json:"node"`
	Done       bool   `json:"done"`
	Groups     int    `json:"groups_left"`
	Messages   uint64 `json:"messages"`             // resealed by the last run
	Unreadable uint64 `json:"unreadable,omitempty"` // found corrupt by the last run
	Silent     bool   `json:"silent,omitempty"`     // the node does not answer, so it may still need older keys
}

// Self is this node and its access to the other nodes. It is safe for concurrent use.
type Self struct {
	Broker
	answerers map[string]answerer // all questions, by name
	askEntry  *Question[uint64, uint64]
	peers     peers
	lists     queueLists
}

// NewSelf creates the Self that all packages of the API share.
func NewSelf(b Broker) *Self {
	b.Upgrade = cmp.Or[format.Upgrade](b.Upgrade, format.Done{})
	b.Nodes = cmp.Or(b.Nodes, Alone(b.Node, 1))
	if b.Stalled == nil {
		b.Stalled = func() time.Duration { return 0 }
	}
	s := &Self{Broker: b, answerers: map[string]answerer{}}
	s.askEntry = NewQuestion(s, "entry", 0, s.entryHere)
	return s
}

// Others returns the other live nodes.
func (s *Self) Others() (list []uint64) {
	if s.Nodes.Single() {
		return nil
	}
	for _, n := range s.Nodes.Nodes() {
		if n.Alive && n.ID != s.Nodes.Self {
			list = append(list, n.ID)
		}
	}
	return list
}

// Names returns a function that maps node IDs to names.
func (s *Self) Names() func(node uint64) string {
	names := map[uint64]string{}
	for _, n := range s.Nodes.Nodes() {
		names[n.ID] = n.Name
	}
	return func(node uint64) string {
		if name, known := names[node]; known || node == 0 {
			return name
		}
		return fmt.Sprint("node ", node) // it was removed from the cluster
	}
}

// Named returns the cluster's node with the given name. A node with the default name also answers to the first release's default name,
// which scripts still use, unless another node has that name.
func (s *Self) Named(name string) (n Node, is bool) {
	nodes := s.Nodes.Nodes()
	i := slices.IndexFunc(nodes, func(n Node) bool { return n.Name == name })
	switch {
	case i >= 0:
		return nodes[i], true
	case name == "warren@localhost":
		return s.Named("rabbit@localhost")
	}
	return n, false
}

// NodeOf finds the node of a request's path.
func (s *Self) NodeOf(q *api.Request) (Node, error) {
	n, is := s.Named(q.Values["node"])
	if !is {
		return n, api.ErrNotFound
	}
	return n, nil
}

// Damaged returns the groups that are damaged, and how.
func (s *Self) Damaged() map[uint64]error {
	if s.Damage == nil {
		return nil
	}
	return s.Damage()
}

// Damages describes all damage, one line each.
func (s *Self) Damages() []string {
	list := []string{}
	for _, err := range s.Damaged() {
		list = append(list, OneLine(err))
	}
	if s.Stuck != nil && s.Stuck() != nil {
		list = append(list, OneLine(s.Stuck()))
	}
	slices.Sort(list)
	return list
}

// OneLine returns an error's text without line breaks.
func OneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// HostPort splits an address into host and port.
func HostPort(addr net.Addr) (host string, port int) {
	if tcp, ok := addr.(*net.TCPAddr); ok {
		return tcp.IP.String(), tcp.Port
	}
	return addr.String(), 0
}
