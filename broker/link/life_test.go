package link

import (
	"testing"

	"github.com/warrenmq/warren/broker/group"
	"github.com/warrenmq/warren/broker/peers"
)

// restart begins another life of a node that has no member.
func (w *world) restart(node, first uint64) {
	w.links[node].Close()
	env := w.links[node].Env
	w.inboxes[node] = group.NewInboxes(node)
	env.First, env.Inboxes, env.Brokers = first, w.inboxes[node], peers.New(env.Brokers.Env)
	w.links[node] = New(env)
	w.network.mu.Lock()
	w.network.links[node] = w.links[node]
	w.network.mu.Unlock()
	w.links[w.log.leads()].Lost(node)
}

// asked waits until so many requests to attach wait for their entries.
func (w *world) asked(times int) {
	w.t.Helper()
	w.log.until("the leader to be asked", func() bool {
		n := 0
		for i := range w.log.waiting {
			if from := w.log.waiting[i].From; from.Node == 0 && from.Session != 0 {
				n++
			}
		}
		return n >= times
	})
}

// TestAnAnswerToAnEarlierLifeAttachesNothing: a node restarts while a slow leader has its request. Attached by the answer to that, its new
// sessions would end with the old ones.
func TestAnAnswerToAnEarlierLifeAttachesNothing(t *testing.T) {
	w := newWorld(t)
	id := w.declare("q")
	w.isCurrent(1)
	w.log.hold(true)
	w.session(4, 100).publish(id, 1, 1)
	w.asked(1)
	w.restart(4, 1000)
	w.bury(4)
	s := w.session(4, 1100)
	s.publish(id, 1, 1)
	w.asked(2)
	w.log.hold(false)
	s.until("an answer", func() bool { return len(s.confirmed) == 1 || s.forgotten })
	if n := w.ready(1, id); n != 1 {
		t.Errorf("there are %d messages, and one was published", n)
	}
}
