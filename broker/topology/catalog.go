// Package topology owns the metadata: vhosts, users, permissions, exchanges, queues, bindings, policies, limits.
//
// It exposes them as an immutable Catalog and changes them through the Editor, the only writer for both AMQP and HTTP. It never touches messages.
//
//  1. Open loads the metadata into the first Catalog and follows the store's watch from there.
//  2. An Editor method validates a request against the newest Catalog and submits one guarded transaction to the store, or returns a
//     *protocol.Error with RabbitMQ's text.
//  3. The watch builds the next Catalog by path copying, swaps the pointer and notifies the listeners; only then does the method return.
package topology

import (
	"slices"
	"strings"

	"github.com/benbjohnson/immutable"

	"github.com/warrenmq/warren/broker/matching"
	"github.com/warrenmq/warren/broker/pattern"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// Catalog is all metadata at one revision. It is immutable, as is everything that can be reached from it.
type Catalog struct {
	Revision int64 // includes all changes up to this revision
	Newest   int64 // revision of the newest pair, which may be below Revision
	Turn     int64 // revision of the last change that may affect OwnLimits
	vhosts   *immutable.SortedMap[string, *VHost]
	users    *immutable.SortedMap[string, *User]
	globals  *immutable.SortedMap[string, *Parameter]
	byID     *immutable.Map[uint64, *Queue]
	orphans  *immutable.SortedMap[string, int64] // revisions of orphaned keys, see orphans.go

	consumerTimeoutMs int64         // default for quorum queues
	shared            *queue.Config // config of the most recently configured queue
	declared          *declared     // of the most recently added queue
}

// VHost is a virtual host and what is in it.
type VHost struct {
	Name     string
	Revision int64
	since    int64 // revision of this node's first Catalog that had it
	VHostRecord
	exchanges     *immutable.SortedMap[string, *Exchange]
	queues        *immutable.SortedMap[string, *Queue]
	permissions   *immutable.SortedMap[string, *Permission]
	topics        *immutable.SortedMap[string, *TopicPermission] // by user and exchange
	parameters    *immutable.SortedMap[string, *Parameter]       // by component and name
	policies      []*Policy                                      // highest priority first
	operators     []*Policy
	paces         bool     // some policy sets a rate or size limit, or a limit action
	deduplicating []string // names of deduplicating exchanges; never changed in place

	consumerTimeoutMs int64 // same as the Catalog's
}

// NewerThan reports whether the vhost appeared after this node's Catalog of a revision. One of its name in that Catalog was another.
// It is false for a nil VHost, and for revision 0.
func (v *VHost) NewerThan(revision int64) bool {
	return v != nil && revision != 0 && v.since > revision
}

// VHostRecord is the stored form of a vhost.
type VHostRecord struct {
	Description      string           `json:"description,omitempty"`
	Tags             []string         `json:"tags,omitempty"`
	DefaultQueueType string           `json:"default_queue_type,omitempty"`
	Tracing          bool             `json:"tracing,omitempty"`
	Protected        bool             `json:"protected,omitempty"`
	Limits           map[string]int64 `json:"limits,omitempty"`
	HadLimits        bool             `json:"had_limits,omitempty"` // limits were set and then removed one by one; from format.V3 on
	Keys             []VHostKey       `json:"keys,omitempty"`       // of an encrypted vhost, the newest last; from format.V3 on
	Restored         bool             `json:"restored,omitempty"`   // the keys came with a backup: another broker may have them too

	Encrypt *bool `json:"-"` // requested by the caller that creates or changes the vhost; nil: unspecified
}

// VHostKey is a key of an encrypted vhost, wrapped by the holder of the master key.
type VHostKey struct {
	Number  uint32 `json:"number"`
	Wrapped string `json:"wrapped"`
	By      string `json:"by"` // what it was wrapped with
}

// Encrypted reports whether the messages of the vhost are sealed.
func (r *VHostRecord) Encrypted() bool { return len(r.Keys) > 0 }

// Exchange is an exchange with the bindings it is the source of.
type Exchange struct {
	Name     string
	VHost    string
	Revision int64
	ExchangeRecord
	Table     protocol.Table // Arguments, decoded
	Alternate string         // alternate exchange, from the arguments or else a policy
	Policy    *Policy
	Index     matching.Index
	Memory    *Queue // the hidden queue, if the exchange type stores messages
	kind      matching.Kind
	routing   matching.Kind // the type that routes: kind, or the delayed type of an x-delayed-message exchange
	outgoing  edges
	incoming  edges
	target    *matching.Target
}

// ExchangeRecord is the stored form of an exchange.
type ExchangeRecord struct {
	Type       string            `json:"type"`
	Durable    bool              `json:"durable,omitempty"`
	AutoDelete bool              `json:"auto_delete,omitempty"`
	Internal   bool              `json:"internal,omitempty"`
	Arguments  protocol.RawTable `json:"arguments,omitempty"`
	User       string            `json:"user,omitempty"`   // who declared it
	Behind     *MemoryRecord     `json:"memory,omitempty"` // its hidden queue, if the exchange type stores messages
	// Kept means that the exchange is not durable but still survives restarts, as in RabbitMQ 4. From format.V3 on.
	Kept bool `json:"kept,omitempty"`
}

// stored reports whether the exchange and its hidden queue are on disk.
func (x *ExchangeRecord) stored() bool { return x.Durable || x.Kept }

// MemoryRecord locates the hidden queue of an exchange.
type MemoryRecord struct {
	ID    uint64 `json:"id"`
	Group uint64 `json:"group"`
}

// Queue is a queue with the bindings that lead to it.
type Queue struct {
	Name     string
	VHost    string
	Revision int64
	QueueRecord
	Table       protocol.Table // Arguments, decoded; identically declared queues share both
	Policy      *Policy
	Operator    *Policy
	Config      *queue.Config // arguments and policies merged; shared by identically configured queues
	Target      *matching.Target
	leader      uint64 // the leader node requested in the declaration
	hidden      bool   // it is the hidden queue of an exchange
	couldExpire bool   // it could expire under an earlier policy, and still may until its group applies the change
	incoming    edges
}

// EndsByItself reports whether the queue may disappear without an explicit deletion.
func (q *Queue) EndsByItself() bool { return q.AutoDelete || q.MayExpire() }

// MayEnd is like EndsByItself, but in a cluster also true if the queue may disappear with its node while clients of other nodes carry on.
func (q *Queue) MayEnd(inCluster bool) bool { return q.EndsByItself() || inCluster && !q.Lasting() }

// BindingCount returns the number of bindings to the queue.
func (q *Queue) BindingCount() int { return q.incoming.Len() }

// MayExpire reports whether the queue may expire, or may have expired, for being unused. A queue that was deleted right after its creation has no Config.
func (q *Queue) MayExpire() bool {
	return q.couldExpire || q.Config != nil && q.Config.ExpiresMs != queue.None
}

// QueueRecord is the stored form of a queue.
type QueueRecord struct {
	ID         uint64            `json:"id"`
	Type       string            `json:"type"` // classic, quorum, stream
	Durable    bool              `json:"durable,omitempty"`
	AutoDelete bool              `json:"auto_delete,omitempty"`
	Exclusive  bool              `json:"exclusive,omitempty"`
	Owner      Owner             `json:"owner,omitzero"` // of an exclusive queue
	Arguments  protocol.RawTable `json:"arguments,omitempty"`
	Group      uint64            `json:"group"`
	User       string            `json:"user,omitempty"`
}

// Owner is the connection an exclusive queue belongs to.
type Owner struct {
	Node    uint64 `json:"node,omitempty"`
	Session uint64 `json:"session,omitempty"`
}

// Edge is a binding in the metadata. Its counterpart in an exchange's index is a matching.Binding.
type Edge struct {
	VHost       string
	Source      string
	ToExchange  bool // the destination is an exchange, else a queue
	Destination string
	Key         string
	Arguments   protocol.RawTable
	Revision    int64
	binding     *matching.Binding
	key         string // in the metadata store
}

// User is an account that may log in.
type User struct {
	Name     string
	Revision int64
	since    int64 // revision of this node's first Catalog that had it
	UserRecord
}

// NewerThan is like VHost.NewerThan.
func (u *User) NewerThan(revision int64) bool { return u != nil && revision != 0 && u.since > revision }

// UserRecord is the stored form of a user.
type UserRecord struct {
	PasswordHash string           `json:"password_hash"`
	Algorithm    string           `json:"hashing_algorithm"`
	Tags         []string         `json:"tags,omitempty"`
	Limits       map[string]int64 `json:"limits,omitempty"`
}

// Permission is what a user may do in a vhost: patterns for names.
type Permission struct {
	User, VHost            string
	Revision               int64
	Configure, Write, Read *pattern.Pattern
}

// TopicPermission restricts the routing keys that a user may use with a topic exchange.
type TopicPermission struct {
	User, VHost, Exchange string
	Revision              int64
	Write, Read           string // patterns with {username} and {vhost} to be filled in
	write, read           *pattern.Pattern
}

// Parameter is a runtime parameter: JSON under a component and a name.
type Parameter struct {
	VHost, Component, Name string
	Revision               int64
	Value                  []byte
}

// edges are bindings, by their keys in the metadata store.
type edges = *immutable.SortedMap[string, *Edge]

var noEdges = newSorted[*Edge]()

func newSorted[V any]() *immutable.SortedMap[string, V] {
	return immutable.NewSortedMap[string, V](byBytes{})
}

// byBytes orders names as the library's default does, but compares them once and not twice.
type byBytes struct{}

func (byBytes) Compare(a, b string) int { return strings.Compare(a, b) }

// NewCatalog returns an empty Catalog.
func NewCatalog() *Catalog {
	return &Catalog{
		consumerTimeoutMs: ConsumerTimeoutDefault,
		vhosts:            newSorted[*VHost](),
		users:             newSorted[*User](),
		globals:           newSorted[*Parameter](),
		byID:              immutable.NewMap[uint64, *Queue](nil),
		orphans:           newSorted[int64](),
	}
}

// VHost returns the named vhost, nil if there is none. The lookups below work the same way.
func (c *Catalog) VHost(name string) *VHost { return find(c.vhosts, name) }

// User finds a user.
func (c *Catalog) User(name string) *User { return find(c.users, name) }

// Global finds a global parameter.
func (c *Catalog) Global(name string) *Parameter { return find(c.globals, name) }

// Empty reports whether there is neither a vhost nor a user.
func (c *Catalog) Empty() bool { return c.vhosts.Len() == 0 && c.users.Len() == 0 }

// Machines visits everything that has a queue machine: the queues, and the hidden queues of exchanges.
func (c *Catalog) Machines(visit func(*Queue) bool) {
	for it := c.byID.Iterator(); !it.Done(); {
		if _, q, _ := it.Next(); !visit(q) {
			return
		}
	}
}

// QueueByID finds a queue by the id of its machine.
func (c *Catalog) QueueByID(id uint64) *Queue {
	q, _ := c.byID.Get(id)
	return q
}

// Exchange finds an exchange. A nil VHost has none.
func (v *VHost) Exchange(name string) *Exchange {
	if v == nil {
		return nil
	}
	return find(v.exchanges, name)
}

// Queue finds a queue. A nil VHost has none.
func (v *VHost) Queue(name string) *Queue {
	if v == nil {
		return nil
	}
	return find(v.queues, name)
}

// Permission finds what a user may do.
func (v *VHost) Permission(user string) *Permission { return find(v.permissions, user) }

// TopicPermission finds what routing keys a user may use with an exchange.
func (v *VHost) TopicPermission(user, exchange string) *TopicPermission {
	return find(v.topics, pair(user, exchange))
}

// Parameter finds a runtime parameter.
func (v *VHost) Parameter(component, name string) *Parameter {
	return find(v.parameters, pair(component, name))
}

func find[T any](m *immutable.SortedMap[string, *T], key string) *T {
	value, _ := m.Get(key)
	return value
}

// pair joins two names into a key that sorts by the first, then the second. Two NULs terminate the first name; a NUL within it is escaped.
func pair(a, b string) string { return strings.ReplaceAll(a, "\x00", "\x00\xff") + "\x00\x00" + b }

// each visits the values of a sorted map in order.
func each[T any](m *immutable.SortedMap[string, T], visit func(T) bool) {
	for it := m.Iterator(); !it.Done(); {
		if _, value, _ := it.Next(); !visit(value) {
			return
		}
	}
}

// VHosts visits all vhosts in name order. The iterators below work the same way.
func (c *Catalog) VHosts(visit func(*VHost) bool) { each(c.vhosts, visit) }

// Users visits all users.
func (c *Catalog) Users(visit func(*User) bool) { each(c.users, visit) }

// Globals visits all global parameters.
func (c *Catalog) Globals(visit func(*Parameter) bool) { each(c.globals, visit) }

// Exchanges visits the exchanges of the vhost.
func (v *VHost) Exchanges(visit func(*Exchange) bool) { each(v.exchanges, visit) }

// Queues visits the queues of the vhost.
func (v *VHost) Queues(visit func(*Queue) bool) { each(v.queues, visit) }

// Permissions visits the permissions in the vhost.
func (v *VHost) Permissions(visit func(*Permission) bool) { each(v.permissions, visit) }

// TopicPermissions visits the topic permissions in the vhost.
func (v *VHost) TopicPermissions(visit func(*TopicPermission) bool) { each(v.topics, visit) }

// TopicPermissionsOf returns the topic permissions of one user.
func (v *VHost) TopicPermissionsOf(user string) (list []*TopicPermission) {
	it := v.topics.Iterator()
	for it.Seek(pair(user, "")); !it.Done(); {
		_, p, _ := it.Next()
		if p.User != user {
			break
		}
		list = append(list, p)
	}
	return list
}

// Parameters visits the runtime parameters of the vhost.
func (v *VHost) Parameters(visit func(*Parameter) bool) { each(v.parameters, visit) }

// Policies are the vhost's policies, or its operator policies, the highest priority first. The caller must not change the list.
func (v *VHost) Policies(operator bool) []*Policy {
	if operator {
		return v.operators
	}
	return v.policies
}

// QueueCount is the number of queues in the vhost.
func (v *VHost) QueueCount() int { return v.queues.Len() }

// ExchangeCount is the number of exchanges in the vhost.
func (v *VHost) ExchangeCount() int { return v.exchanges.Len() }

// Outgoing visits the bindings whose source is the exchange.
func (x *Exchange) Outgoing(visit func(*Edge) bool) { each(x.outgoing, visit) }

// Incoming visits the bindings whose destination is the exchange.
func (x *Exchange) Incoming(visit func(*Edge) bool) { each(x.incoming, visit) }

// Incoming visits the bindings whose destination is the queue.
func (q *Queue) Incoming(visit func(*Edge) bool) { each(q.incoming, visit) }

// Lasting reports whether the queue survives its node's restart.
func (q *Queue) Lasting() bool { return q.Durable && !q.Exclusive }

// Limit returns a limit of the vhost; ok is false if there is none.
func (v *VHost) Limit(name string) (limit int64, ok bool) { return positive(v.Limits, name) }

// Limit returns a limit of the user; ok is false if there is none.
func (u *User) Limit(name string) (limit int64, ok bool) { return positive(u.Limits, name) }

func positive(limits map[string]int64, name string) (int64, bool) {
	n, ok := limits[name]
	return n, ok && n >= 0
}

// HasTag reports whether the user has one of the tags.
func (u *User) HasTag(tags ...string) bool {
	return slices.ContainsFunc(u.Tags, func(tag string) bool { return slices.Contains(tags, tag) })
}
