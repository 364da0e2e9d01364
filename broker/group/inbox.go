package group

import (
	"math/rand/v2"
	"sync"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/queue"
)

// Event is an effect of a group on its way to a session. Data is the records of a delivery, Stride apart; it is borrowed for ever.
type Event struct {
	queue.Effect
	Group uint64
	Data  []byte
}

// Inbox takes the events of a session. Its methods never block.
type Inbox interface {
	// Post takes events; the slice is borrowed.
	Post(events []Event)
	// Room reports whether deliveries to that session are welcome. If not, w is told once they are.
	Room(to queue.SessionKey, w Waker) bool
}

// Waker is told that a session has room again.
type Waker interface {
	HasRoom(to queue.SessionKey)
}

// Inboxes finds the sessions of this node.
type Inboxes struct {
	node uint64
	gate Gate // nil: there are no other nodes

	// Deliveries is what all sessions together have to read. Nil: nobody counts it.
	Deliveries *limits.Pool

	mu         sync.RWMutex // guards what follows
	list       map[queue.SessionKey]Inbox
	forwarders uint32 // number of the newest
}

// NewInboxes makes an empty directory for a node's sessions.
func NewInboxes(node uint64) *Inboxes {
	return &Inboxes{node: node, list: map[queue.SessionKey]Inbox{}, forwarders: rand.Uint32()} // another life had other numbers
}

// Guard puts a gate before the sessions. It comes before any group is opened.
func (x *Inboxes) Guard(g Gate) { x.gate = g }

// Node is the node whose sessions these are.
func (x *Inboxes) Node() uint64 { return x.node }

// Add lets a session be found.
func (x *Inboxes) Add(session uint64, inbox Inbox) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.list[queue.SessionKey{Node: x.node, Session: session}] = inbox
}

// AddForwarder lets somebody be found who forwards what leaves a queue, and gives the key for it. Nobody has had that key before,
// here or elsewhere: what is said to one that has ended reaches none that has taken its place.
func (x *Inboxes) AddForwarder(inbox Inbox) queue.SessionKey {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.forwarders++
	key := queue.SessionKey{Node: queue.Forwarders, Session: x.node<<32 | uint64(x.forwarders<<1)}
	x.list[key] = inbox
	return key
}

// HomeOf returns the node of a forwarder. It is 0 for one of a version that has the number of its queue in the key, which is odd.
func HomeOf(key queue.SessionKey) uint64 {
	if key.Session%2 == 1 {
		return 0
	}
	return key.Session >> 32
}

// AddFor lets somebody be found who is not a session of this node.
func (x *Inboxes) AddFor(key queue.SessionKey, inbox Inbox) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.list[key] = inbox
}

// Remove forgets a session; what is still on its way to it is dropped.
func (x *Inboxes) Remove(session uint64) {
	key := queue.SessionKey{Node: x.node, Session: session}
	x.mu.Lock()
	delete(x.list, key)
	x.mu.Unlock()
	if x.gate != nil {
		x.gate.Gone(key)
	}
}

// RemoveFor is Remove for who was added by AddFor, unless somebody else has taken the place.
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

// post hands the events of a group to a session, or to the gate.
func (x *Inboxes) post(to queue.SessionKey, events []Event) {
	if x.gate != nil {
		events = x.gate.Pass(to, events)
	}
	if len(events) > 0 {
		x.Post(to, events)
	}
}

// Post hands events to a session, if it is here. The slice is borrowed.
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

// room reports whether a session has room for deliveries of a group.
func (x *Inboxes) room(to queue.SessionKey, g *Group) (room, elsewhere bool) {
	if x.gate != nil {
		if room, elsewhere := x.gate.Room(g.ID, to, g); elsewhere {
			return room, true
		}
	}
	return x.Room(to, g), false
}

// Room reports whether a session has room; if not, w is told once it has. One that is not here has: what is sent to it is
// dropped.
func (x *Inboxes) Room(to queue.SessionKey, w Waker) bool {
	inbox := x.Find(to)
	return inbox == nil || inbox.Room(to, w)
}

// A session is sent so many bytes in one round: less where clients that do not read have most of the memory there is for that.
const (
	roundLeast = 64 << 10
	roundMost  = 1 << 20
	roundPart  = 8 // of what is left
)

func (x *Inboxes) roundBytes() int {
	return max(roundLeast, min(x.Deliveries.Left()/roundPart, roundMost))
}
