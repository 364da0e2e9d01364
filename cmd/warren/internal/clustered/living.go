package clustered

import (
	"maps"
	"sync"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/cluster/membership"
)

// liveness tracks which nodes this one considers alive: those that are registered as alive in etcd, and those that were and are still
// connected. A lease that expires while etcd is unavailable or slow says nothing about the node, which still receives what is sent to it.
type liveness struct {
	mu       sync.Mutex
	broker   *broker.Broker // nil: no broker to notify
	view     *membership.View
	answers  map[uint64]int    // open lanes by node: one to an old address may close after one to the new has opened
	lives    map[uint64]uint64 // the life of each, as the broker knows it
	self     uint64
	announce func(*broker.Broker, map[uint64]uint64)
}

func newLiveness(self uint64) *liveness {
	return &liveness{self: self, answers: map[uint64]int{}, announce: (*broker.Broker).Alive}
}

// serve sets the broker to notify; nil: none.
func (l *liveness) serve(b *broker.Broker) {
	l.change(true, func() { l.broker = b })
}

// seen receives a view from etcd.
func (l *liveness) seen(v *membership.View) {
	l.change(true, func() {
		if l.broker != nil && l.view != nil {
			l.tellMembers(l.view, v, false)
			l.tellMembers(v, l.view, true)
		}
		l.view = v
	})
}

// tellMembers has the broker announce the other nodes that are only in the first view.
func (l *liveness) tellMembers(in, notIn *membership.View, joined bool) {
	for id, node := range in.Nodes {
		if _, both := notIn.Nodes[id]; !both && id != l.self {
			l.broker.TellMember(node.Name, joined)
		}
	}
}

// reached records that a lane to a node has opened or closed.
func (l *liveness) reached(node uint64, answers bool) {
	l.change(false, func() {
		if answers {
			l.answers[node]++
		} else if l.answers[node]--; l.answers[node] <= 0 {
			delete(l.answers, node)
		}
	})
}

// reachable reports whether there is a connection to a node.
func (l *liveness) reachable(node uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.answers[node] > 0
}

// change applies what, and tells the broker which nodes are alive, in the order of events: if always is set, or if they have changed.
func (l *liveness) change(always bool, what func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	what()
	if l.view == nil {
		return
	}
	before := l.lives
	l.lives = map[uint64]uint64{}
	for id := range l.view.Nodes {
		if life, shown := l.view.Lives[id]; shown {
			l.lives[id] = life
		} else if life, lived := before[id]; lived && l.answers[id] > 0 && id != l.self {
			l.lives[id] = life
		}
	}
	if l.broker != nil && (always || !maps.Equal(before, l.lives)) {
		l.announce(l.broker, l.lives)
	}
}
