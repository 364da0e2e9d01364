package broker

import (
	"net/http"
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

// TestAWaitForOwnersPollsLessAndLess, and still ends in time: thousands of clients may wait at once.
func TestAWaitForOwnersPollsLessAndLess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, polls := time.Now(), 0
		for d := (ownerWait{over: began.Add(silentTime)}); time.Now().Before(d.over); polls++ {
			waited := time.Since(began)
			if d.sleep(); time.Since(began) > min(waited*5/4, silentTime)+silentEvery {
				t.Errorf("after %v the next poll is at %v", waited, time.Since(began))
			}
		}
		if polls > 30 {
			t.Errorf("%d polls", polls)
		}
	})
}

// TestAQueueThatItsNodeHasJustDeletedIsDoomed, although its group still has it. Another node may not know of the deletion yet, and would
// refuse the client that declares its exclusive queue there.
func TestAQueueThatItsNodeHasJustDeletedIsDoomed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newStage(t, 2, time.Sleep).brokers[0]
		if status, said, err := b.CallAPI(t.Context(), http.MethodPut, "/api/queues/%2f/q", []byte(`{"durable":false}`)); status != http.StatusCreated {
			t.Fatal(status, said, err)
		}
		synctest.Wait()
		q := b.editor.Catalog().VHost("/").Queue("q")
		g, deleted, counted := b.groups.at(q.Group), make(chan struct{}), make(chan queue.Counts, 2)
		err := g.Ask(func(s *queue.Set) {
			counted <- b.groups.counts(g, s, queue.ID(q.ID))
			<-deleted
			counted <- b.groups.counts(g, s, queue.ID(q.ID))
		})
		if err != nil {
			t.Fatal(err)
		}
		before := <-counted
		err = b.removeEnded(t.Context(), q)
		close(deleted)
		if after := <-counted; err != nil || before.Doomed || after.Absent || !after.Doomed {
			t.Errorf("%v; before: %+v; after: %+v", err, before, after)
		}
	})
}
