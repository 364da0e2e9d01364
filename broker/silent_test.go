package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
)

// TestSessionsSeemLostUntilItIsKnownWhatBecameOfTheirNode, which is reached again before its new life is known.
func TestSessionsSeemLostUntilItIsKnownWhatBecameOfTheirNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reached := true
		g := &groups{node: 1, cluster: &Cluster{Reachable: func(uint64) bool { return reached }}}
		want := func(when string, session uint64, lost bool) {
			if g.seemsLost(queue.SessionKey{Node: 2, Session: session}) != lost || g.seemsLost(queue.SessionKey{Node: 1, Session: session}) {
				t.Errorf("%s: session %d is to seem lost on the other node: %v, and never on this one", when, session, lost)
			}
		}
		g.alive.Store(&map[uint64]uint64{1: 100, 2: 100})
		want("at first", 100, false)
		reached = false
		want("out of reach", 100, true)
		g.noteLoss(2)
		reached = true
		want("in reach again", 100, true)
		silent := g.Silent()
		time.Sleep(restartTime)
		if !silent || g.Silent() {
			t.Errorf("a node is to count as silent for as long as it may have restarted: %v, and later %v", silent, g.Silent())
		}
		want("it was only the connection", 100, false)
		g.noteLoss(2)
		g.alive.Store(&map[uint64]uint64{1: 100, 2: 200})
		want("restarted", 100, true)
		want("restarted", 200, false)
	})
}
