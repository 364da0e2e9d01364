// Package membership owns the shared record of which nodes a cluster has, which of them are alive, and which groups they hold.
//
//  1. Join assigns a node its number, once for its identity. Live shows it as alive under the node's lease.
//  2. Every change is published to listeners as a View.
//  3. Place writes changes of groups, guarded by the revisions that they were decided on.
//
// Keys in the metadata store:
//   - known/UUID and name/NUMBER: nodes that belong to the cluster
//   - alive/NUMBER: nodes that are alive
//   - mark/NUMBER: the newest mark of each node (marks.go)
//   - drained/NUMBER: nodes that are spared until an operator revives them
//   - vacated/NUMBER: nodes that are to give their members away
//   - leaving/NUMBER: nodes that are about to stop
//   - asking/NUMBER: nodes that rely on etcd alone for their right to route
//   - group/NUMBER: groups
//   - size/NUMBER: group sizes that queues have asked for
//   - controller: the node that places groups
//   - format: the format in force; format.V2 if absent
package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// Node is a node of the cluster.
type Node struct {
	ID      uint64 `json:"id"`
	UUID    string `json:"uuid"` // assigned when its data directory was created
	Name    string `json:"name"`
	Address string `json:"address"` // where it listens for other nodes
	Zone    string `json:"zone,omitempty"`
	Leads   bool   `json:"leads,omitempty"` // its zone is preferred for leaders
	Backend bool   `json:"backend"`         // it holds groups
	Life    uint64 `json:"life"`            // rises with every start
	// Protocol is the version of its protocol between nodes; 0 from before protocols had numbers.
	Protocol uint64 `json:"protocol,omitempty"`
	// Knows is the newest format that its program knows; 0, from programs that do not report it, means format.V2.
	Knows format.Version `json:"knows,omitempty"`
	// Member is the ID of its member of etcd; 0: it has none, or its program does not report it.
	Member uint64 `json:"member,omitempty"`
	// Begins is the initial format of the cluster if this is its first node. It is not stored.
	Begins format.Version `json:"-"`
	// Brings is set if the node has groups from when it ran alone. These know it as node 1, so it accepts no other number. It is not stored.
	Brings bool `json:"-"`
}

// Group is a group for durable queues.
type Group struct {
	Members []uint64 `json:"members"` // the nodes that are to hold it
	First   []uint64 `json:"first"`   // its initial members
	// Size is the target number of members, once there are enough nodes; 0 from before groups had their own sizes.
	Size int `json:"size,omitempty"`
	// Prefer is the member that an operator wants as leader; 0: no preference.
	Prefer uint64 `json:"prefer,omitempty"`
	// From is the node that was its only member, for as long as the members may not have everything yet; then 0.
	From uint64 `json:"from,omitempty"`
	// Former are nodes that were taken out of Members, and may still vote or have the only copies. The leader clears it once the group has
	// arrived. Since format.V3.
	Former []uint64 `json:"former,omitempty"`
	// Voters are, during a move, the nodes that were last known to vote. The other members are targets, and may have nothing. The leader
	// updates it shortly after each step, and clears it with Former. Since format.V3.
	Voters []uint64 `json:"voters,omitempty"`
	// Added are members that stay beyond Size, and Barred are nodes that get no member, both by an operator's order. Since format.V3.
	Added  []uint64 `json:"added,omitempty"`
	Barred []uint64 `json:"barred,omitempty"`
	// Era rises when the group is restarted because most of its members were lost. Kept is the node whose copy began the current era; 0:
	// it began empty, on the nodes in First.
	Era  uint64 `json:"era,omitempty"`
	Kept uint64 `json:"kept,omitempty"`
	// Reserve is a node that stays out of the era and keeps its earlier copy, in case Kept is lost too. The leader clears it. Since format.V3.
	Reserve uint64 `json:"reserve,omitempty"`
}

// View is the cluster at one moment. It is immutable.
type View struct {
	Nodes      map[uint64]Node // that belong to the cluster
	Alive      map[uint64]bool
	Lives      map[uint64]uint64 // the current life of each node that is alive
	Drained    map[uint64]bool   // that are to lead nothing and to have no clients, alive or not
	Vacated    map[uint64]bool   // that hold only what no other node can take
	Leaving    map[uint64]bool   // that are alive, and about to stop
	Asking     map[uint64]bool   // that are alive, and may take their right to route from etcd. Since format.V3
	Groups     map[uint64]Group
	Sizes      map[int]bool // that queues have asked for
	Controller uint64       // the node that places groups; 0: none
	Format     format.Version
	Marks      map[uint64]uint64 // see marks.go

	joined    map[uint64]uint64 // the life with which each node last joined
	named     map[string]string // by identity, forgotten or not: its newest name key
	revisions map[string]int64
}

// Registry watches the cluster's records. It is safe for concurrent use.
type Registry struct {
	store meta.Store

	mu         sync.Mutex
	pairs      map[string]meta.KV
	unreadable meta.Unreadable
	listeners  []func(*View)
	view       *View
	stale      chan struct{} // closed when view is replaced
}

// Keys.
const (
	knownPrefix   = "known/"
	namePrefix    = "name/"
	alivePrefix   = "alive/"
	drainedPrefix = "drained/"
	vacatedPrefix = "vacated/"
	leavingPrefix = "leaving/"
	askingPrefix  = "asking/"
	groupPrefix   = "group/"
	sizePrefix    = "size/"
	controllerKey = "controller"
	formatKey     = "format"
)

// numbered returns the key of a node or a group.
func numbered(prefix string, id uint64) string { return prefix + strconv.FormatUint(id, 10) }

// guard returns a guard that holds while a key is unchanged since the View.
func (v *View) guard(key string) meta.Guard { return meta.Guard{Key: key, Revision: v.revisions[key]} }

// commit writes, if the guards hold.
func (r *Registry) commit(ctx context.Context, guards []meta.Guard, ops ...meta.Op) error {
	_, err := r.store.Commit(ctx, meta.Txn{Guards: guards, Ops: ops}, nil)
	return err
}

// claim writes a key unless it exists, which is not an error.
func (r *Registry) claim(ctx context.Context, op meta.Op) error {
	if err := r.commit(ctx, []meta.Guard{{Key: op.Key}}, op); !errors.Is(err, meta.ErrConflict) {
		return err
	}
	return nil
}

// maxNode is the highest node number: it is embedded in the numbers of the node's own groups.
const maxNode = 1<<32 - 1

// Open loads the cluster's records and watches them.
func Open(ctx context.Context, store meta.Store) (*Registry, error) {
	r := &Registry{store: store, pairs: map[string]meta.KV{}, unreadable: meta.Unreadable{}, stale: make(chan struct{})}
	r.mu.Lock()
	defer r.mu.Unlock()
	pairs, _, err := store.Load(ctx, r.changed)
	if err != nil {
		return nil, err
	}
	for _, kv := range pairs {
		r.pairs[kv.Key] = kv
	}
	r.view, err = r.read()
	return r, err
}

// changed applies an event of the store.
func (r *Registry) changed(e meta.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, kv := range e.Changes {
		delete(r.unreadable, kv.Key)
		if kv.Value == nil {
			delete(r.pairs, kv.Key)
		} else if err := newView().take(kv.Key, kv.Value); err != nil {
			r.unreadable[kv.Key] = err
		} else {
			r.pairs[kv.Key] = kv
		}
	}
	view, err := r.read()
	if err != nil {
		return // Open has failed
	}
	r.view = view
	close(r.stale)
	r.stale = make(chan struct{})
	for _, f := range r.listeners {
		f(view)
	}
}

// Unreadable names the records that the View lacks, or has in an older form, because they cannot be read.
func (r *Registry) Unreadable() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unreadable.List()
}

func newView() *View {
	return &View{
		Nodes: map[uint64]Node{}, Alive: map[uint64]bool{}, Lives: map[uint64]uint64{}, Drained: map[uint64]bool{}, Vacated: map[uint64]bool{}, Leaving: map[uint64]bool{},
		Asking: map[uint64]bool{}, Groups: map[uint64]Group{}, Sizes: map[int]bool{}, Format: format.V2, Marks: map[uint64]uint64{}, joined: map[uint64]uint64{}, named: map[string]string{}, revisions: map[string]int64{},
	}
}

func (r *Registry) read() (*View, error) {
	v := newView()
	for key, kv := range r.pairs {
		v.revisions[key] = kv.Revision
		if err := v.take(key, kv.Value); err != nil {
			return nil, fmt.Errorf("%s in the metadata: %w", key, err)
		}
	}
	for id, n := range v.Nodes {
		if v.revisions[knownPrefix+n.UUID] == 0 { // forgotten, but still alive
			delete(v.Nodes, id)
			delete(v.Alive, id)
			delete(v.Lives, id)
		}
	}
	return v, nil
}

func (v *View) take(key string, value []byte) error {
	prefix, rest, _ := strings.Cut(key, "/")
	switch prefix + "/" {
	case knownPrefix, alivePrefix:
		var n Node
		if err := json.Unmarshal(value, &n); err != nil {
			return err
		}
		if prefix+"/" == alivePrefix {
			v.Alive[n.ID], v.Lives[n.ID] = true, n.Life
		} else {
			v.joined[n.ID] = n.Life
		}
		if old, ok := v.Nodes[n.ID]; !ok || prefix+"/" == alivePrefix || old.Address == "" {
			v.Nodes[n.ID] = n
		}
	case namePrefix:
		if v.revisions[key] > v.revisions[v.named[string(value)]] {
			v.named[string(value)] = key
		}
	case markPrefix:
		id, err := strconv.ParseUint(rest, 10, 64)
		if err != nil {
			return err
		}
		v.Marks[id], err = strconv.ParseUint(string(value), 10, 64)
		return err
	case drainedPrefix, vacatedPrefix, leavingPrefix, askingPrefix:
		id, err := strconv.ParseUint(rest, 10, 64)
		if err != nil {
			return err
		}
		map[string]map[uint64]bool{drainedPrefix: v.Drained, vacatedPrefix: v.Vacated, leavingPrefix: v.Leaving, askingPrefix: v.Asking}[prefix+"/"][id] = true
	case groupPrefix:
		id, err := strconv.ParseUint(rest, 10, 64)
		if err != nil {
			return err
		}
		var g Group
		if err := json.Unmarshal(value, &g); err != nil {
			return err
		}
		v.Groups[id] = g
	case sizePrefix:
		size, err := strconv.Atoi(rest)
		if err != nil {
			return err
		}
		v.Sizes[size] = true
	case formatKey + "/":
		n, err := strconv.ParseUint(string(value), 10, 32)
		v.Format = format.Version(n)
		return err
	case controllerKey + "/":
		id, err := strconv.ParseUint(string(value), 10, 64)
		v.Controller = id
		return err
	}
	return nil
}

// View returns the current View.
func (r *Registry) View() *View {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view
}

// next returns the current View, and a channel that is closed when it is replaced.
func (r *Registry) next() (v *View, changed chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view, r.stale
}

// Listen calls f with the current View, and then with every later one, one at a time. f must not wait for the Registry.
func (r *Registry) Listen(f func(*View)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.listeners = append(r.listeners, f)
	f(r.view)
}

// Join adds a node to the cluster, and returns it with its number. A known UUID keeps its number. A node with the same name and another
// UUID is assumed to have lost its directory, and is forgotten; while it is alive, or an only copy is moving to it, Join waits.
func (r *Registry) Join(ctx context.Context, n Node) (Node, error) {
	for {
		v, changed := r.next()
		n.ID = v.numberFor(n.UUID)
		if n.ID > maxNode {
			return n, fmt.Errorf("node number %d is too high", n.ID)
		}
		if n.Brings && n.ID != 1 && v.Number(n.UUID) == 0 {
			return n, errors.New("another node has begun the cluster")
		}
		value, err := json.Marshal(n)
		if err != nil {
			return n, err
		}
		key := knownPrefix + n.UUID
		t := meta.Txn{
			Guards: []meta.Guard{v.guard(key), v.guard(nameKey(n.ID))},
			Ops:    []meta.Op{{Key: key, Value: value}, {Key: nameKey(n.ID), Value: []byte(n.UUID)}},
		}
		v.begin(&t, n.Begins)
		if old, ok := v.Namesake(n); ok {
			if busy := v.busy(&old); busy != nil {
				select {
				case <-changed:
					continue
				case <-ctx.Done():
					return n, fmt.Errorf("%w (%w)", busy, ctx.Err())
				}
			}
			groups, staying := v.without(old.ID)
			if len(groups) > 0 {
				return n, fmt.Errorf("group %d is nowhere but on the node that was called %s before, in another data directory: give this one another name; if that directory is lost for good, give_up_group helps", groups[0], n.Name)
			}
			t.Guards = append(t.Guards, v.guard(knownPrefix+old.UUID), meta.Guard{Key: AliveKey(old.ID)})
			t.Guards = append(t.Guards, staying...)
			t.Ops = append(t.Ops, v.removal(&old)...)
		}
		if _, err = r.store.Commit(ctx, t, nil); !errors.Is(err, meta.ErrConflict) {
			return n, err
		}
	}
}

// busy returns why a node cannot be replaced yet, if that may pass: a lease ends, and a move to a dead node is cancelled.
func (v *View) busy(n *Node) error {
	if v.Alive[n.ID] {
		return fmt.Errorf("a node called %s is running at %s: give this one another node_name", n.Name, n.Address)
	}
	groups := v.Needs(n.ID)
	if len(groups) == 0 || slices.ContainsFunc(groups, func(id uint64) bool { return v.Groups[id].From == 0 || v.Groups[id].From == n.ID }) {
		return nil
	}
	return fmt.Errorf("group %d was moving from %s to the node that was called %s before, in another data directory: start both; "+
		"if that directory is lost for good, warren doctor says what helps", groups[0], v.Nodes[v.Groups[groups[0]].From].Name, n.Name)
}

// Namesake returns another node with the same name.
func (v *View) Namesake(n Node) (Node, bool) {
	for _, other := range v.Nodes {
		if n.Name != "" && other.Name == n.Name && other.UUID != n.UUID {
			return other, true
		}
	}
	return Node{}, false
}

// Alone returns, in order, the groups of which a node has the only copy, or the only complete one.
func (v *View) Alone(node uint64) (groups []uint64) {
	for id, g := range v.Groups {
		if g.From == node || slices.Equal(g.Members, []uint64{node}) {
			groups = append(groups, id)
		}
	}
	slices.Sort(groups)
	return groups
}

func nameKey(id uint64) string { return numbered(namePrefix, id) }

// numberFor returns the number of an identity, or the next free one if it has none.
func (v *View) numberFor(uuid string) uint64 {
	highest := uint64(0)
	for key := range v.revisions {
		if rest, ok := strings.CutPrefix(key, namePrefix); ok { // numbers are never reused
			if id, err := strconv.ParseUint(rest, 10, 64); err == nil {
				highest = max(highest, id)
			}
		}
	}
	return cmp.Or(v.Number(uuid), highest+1)
}

// Live shows a node as alive for as long as its lease holds. It is called again when the lease was lost.
func (r *Registry) Live(ctx context.Context, n Node) error {
	value, err := json.Marshal(n)
	if err != nil {
		return err
	}
	known := r.View().guard(knownPrefix + n.UUID)
	if known.Revision == 0 {
		return ErrForgotten
	}
	return r.commit(ctx, []meta.Guard{known}, meta.Op{Key: AliveKey(n.ID), Value: value, Ephemeral: true})
}

// ErrForgotten is returned for a node that does not belong to the cluster any more.
var ErrForgotten = errors.New("the cluster has forgotten this node, or another has taken its place: it can only begin anew, with an empty data directory")

// Control makes the node the controller, if there is none. The role ends with the node's lease.
func (r *Registry) Control(ctx context.Context, id uint64) error {
	return r.claim(ctx, meta.Op{Key: controllerKey, Value: strconv.AppendUint(nil, id, 10), Ephemeral: true})
}

// Place writes groups, each guarded by its revision in v, and all by the further guards. The error is meta.ErrConflict if v is stale.
func (r *Registry) Place(ctx context.Context, v *View, groups map[uint64]Group, guards ...meta.Guard) error {
	var ops []meta.Op
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		key := numbered(groupPrefix, id)
		value, err := json.Marshal(groups[id])
		if err != nil {
			return err
		}
		guards, ops = append(guards, v.guard(key)), append(ops, meta.Op{Key: key, Value: value})
	}
	return r.commit(ctx, guards, ops...)
}
