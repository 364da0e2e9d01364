package link

import (
	"testing"

	"github.com/warrenmq/warren/broker/queue"
)

// TestAGetOfWhatCannotBeReadIsAnsweredOnAnotherNode as it is on the leader's.
func TestAGetOfWhatCannotBeReadIsAnsweredOnAnotherNode(t *testing.T) {
	for _, node := range []uint64{1, 4} {
		w := newWorld(t)
		id := w.declare("q")
		s := w.session(node, 100)
		s.publish(id, 1, 1)
		s.until("a confirm", func() bool { return len(s.confirmed) == 1 })
		w.log.unreadable.Store(true)
		s.do(&queue.Get{Queue: id, Consumer: 1, Request: 1, Channel: 1})
		if outcome := s.answer(1); outcome != queue.Unavailable {
			t.Errorf("node %d: outcome %d", node, outcome)
		}
	}
}
