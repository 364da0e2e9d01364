package group

import (
	"math/rand/v2"
	"sync"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
)

// Event is a group's effect addressed to a session. Data is the records of a delivery, Stride apart; it is borrowed for ever.
type Event struct {
	queue.Effect
	Group uint64
	Data  []byte
}

// Parcel is the events of one round for a session. There is at least one.
type Parcel struct {
	To     queue.SessionKey
	Events []Event
}

// Inbox receives the events of a session. Its methods never block.
type Inbox interface {
	// Post takes events; the slice is borrowed.
	Post(events []Event)
	// Room reports whether the session has capacity for deliveries. If not, w is notified once it has.
	Room(to queue.SessionKey, w Waker) bool
}

// Waker is notified when a session has capacity again.
type Waker interface {
	HasRoom(to queue.SessionKey)
}

// Inboxes is the directory of this node's sessions.
type Inboxes struct {
	node uint64
	gate Gate // nil: there are no other nodes

	// Deliveries is the bytes that all sessions together have yet to read. Nil: they are not counted.
	Deliveries *limits.Pool

	mu         sync.RWMutex // guards what follows
	list       map[queue.SessionKey]Inbox
	forwarders uint32 // number of the newest
}

// NewInboxes makes an empty directory for a node's sessions.
func NewInboxes(node uint64) *Inboxes {
	return &Inboxes{node: node, list: map[queue.SessionKey]Inbox{}, forwarders: rand.Uint32()} // a random start avoids the numbers of other lives
}

// Guard installs a gate between the groups and the sessions. It must be called before any group is opened.
func (x *Inboxes) Guard(g Gate) { x.gate = g }

// Node is the node whose sessions these are.
func (x *Inboxes) Node() uint64 { return x.node }

// Add registers a session.
func (x *Inboxes) Add(session uint64, inbox Inbox) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.list[queue.SessionKey{Node: x.node, Session: session}] = inbox
}

// AddForwarder registers a forwarder and returns its key. The key has never been used before, here or on another node, so events for an
// ended forwarder never reach its successor.
func (x *Inboxes) AddForwarder(inbox Inbox) queue.SessionKey {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.forwarders++
	key := queue.SessionKey{Node: queue.Forwarders, Session: x.node<<32 | uint64(x.forwarders<<1)}
	x.list[key] = inbox
	return key
}

// HomeOf returns the node of a forwarder. It returns 0 for the odd keys of older versions, which contain the queue's ID instead.
func HomeOf(key queue.SessionKey) uint64 {
	if key.Session%2 == 1 {
		return 0
	}
	return key.Session >> 32
}

// AddFor registers an inbox that is not a session of this node.
func (x *Inboxes) AddFor(key queue.SessionKey, inbox Inbox) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.list[key] = inbox
}

// Remove unregisters a session; events still in flight to it are dropped.
func (x *Inboxes) Remove(session uint64) {
	key := queue.SessionKey{Node: x.node, Session: session}
	x.mu.Lock()
	delete(x.list, key)
	x.mu.Unlock()
	if x.gate != nil {
		x.gate.Gone(key)
	}
}

// RemoveFor is Remove for an inbox added by AddFor, unless another inbox has replaced it.
func (x *Inboxes) RemoveFor(key queue.SessionKey, inbox Inbox) {
	x.mu.Lock()
	mine := x.list[key] == inbox
	if mine {
		delete(x.list, key)
	}
	x.mu.Unlock()
	if mine && x.gate != nil {
		x.gate.Gone(key)
	}
}

// post passes a group's parcels through the gate, if any, to their sessions.
func (x *Inboxes) post(parcels []Parcel) {
	if x.gate != nil && len(parcels) > 0 {
		parcels = x.gate.Pass(parcels)
	}
	for _, p := range parcels {
		x.Post(p.To, p.Events)
	}
}

// Post passes events to a session, if it is here. The slice is borrowed.
func (x *Inboxes) Post(to queue.SessionKey, events []Event) {
	if inbox := x.Find(to); inbox != nil {
		inbox.Post(events)
	}
}

// Find returns the inbox of a session, nil if it is not here.
func (x *Inboxes) Find(key queue.SessionKey) Inbox {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.list[key]
}

// room reports whether a session has capacity for deliveries of a group.
func (x *Inboxes) room(to queue.SessionKey, g *Group) (room, elsewhere bool) {
	if x.gate != nil {
		if room, elsewhere := x.gate.Room(g.ID, to, g); elsewhere {
			return room, true
		}
	}
	return x.Room(to, g), false
}

// Room reports whether a session has capacity; if not, w is notified once it has. An unknown session always has capacity, since its events are dropped.
func (x *Inboxes) Room(to queue.SessionKey, w Waker) bool {
	inbox := x.Find(to)
	return inbox == nil || inbox.Room(to, w)
}

// Limits on the bytes sent to a session in one round. The limit shrinks when clients that do not read hold most of the memory for deliveries.
const (
	roundLeast = 64 << 10
	roundMost  = 1 << 20
	roundPart  = 8 // divisor of the memory that is left
)

func (x *Inboxes) roundBytes() int {
	return max(roundLeast, min(x.Deliveries.Left()/roundPart, roundMost))
}
