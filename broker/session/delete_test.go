package session

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// TestDeletionsDoNotWaitForEachOther, and are answered in order, each with its count.
func TestDeletionsDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, names := n.pipe(0), []string{"a", "b", "c"}
		for i, name := range names {
			p.send(1, &protocol.QueueDeclare{Queue: name, Durable: true})
			want[*protocol.QueueDeclareOk](p)
			p.floodTo(name, 1, i+1, 1)
			synctest.Wait()
		}
		slow := make(chan struct{})
		n.Counts(1, 0, func(queue.Counts, bool) { <-slow }) // the log applies nothing meanwhile
		synctest.Wait()
		for _, name := range names {
			p.send(1, &protocol.QueueDelete{Queue: name})
		}
		synctest.Wait()
		if n.editor.Catalog().VHost("/").Queue("c") != nil {
			t.Error("the last deletion waits for the first")
		}
		close(slow)
		for i, name := range names {
			if got := want[*protocol.QueueDeleteOk](p).MessageCount; got != uint32(i+1) {
				t.Errorf("%s had %d messages", name, got)
			}
		}
	})
}

// TestAnOldVerdictDeletesNothing: the node was frozen before it heard that the queue was empty. The queue has begun anew, and has messages.
func TestAnOldVerdictDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.env.Replicated = true
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
		want[*protocol.QueueDeclareOk](p)
		n.hold()
		p.send(1, &protocol.QueueDelete{Queue: "q", IfEmpty: true})
		synctest.Wait()
		thaw := make(chan struct{})
		n.env.Registry.Each(func(s *Session) { s.writer.box.order(func(*writer) { <-thaw }) })
		synctest.Wait()
		n.lift()
		time.Sleep(8 * time.Second)
		n.pipe(0).flood(1, 3, 0)
		synctest.Wait()
		close(thaw)
		if e := want[*protocol.ChannelClose](p); e.ReplyCode != protocol.CodeNotFound || n.ready("q") != 3 {
			t.Errorf("%s, and %d messages", e.ReplyText, n.ready("q"))
		}
	})
}

// TestAConditionThatNobodyChecksDeletesNothing: the group has lost its leader.
func TestAConditionThatNobodyChecksDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.env.Replicated = true
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
		want[*protocol.QueueDeclareOk](p)
		p.flood(1, 3, 0)
		synctest.Wait()
		n.refuses.Store(true)
		p.send(1, &protocol.QueueDelete{Queue: "q", IfEmpty: true})
		if e := want[*protocol.ChannelClose](p); n.ready("q") != 3 {
			t.Errorf("%s, and %d messages", e.ReplyText, n.ready("q"))
		}
	})
}

// replicatedQueue returns a node of a cluster, and a connection that has declared q and published two messages to it.
func replicatedQueue(t *testing.T, kind string) (*node, *piped) {
	n := newSilentNode(t)
	n.env.Replicated, n.editor.Others = true, &slowOthers{}
	p := n.pipe(0)
	p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.Table{{Key: "x-queue-type", Value: kind}}.Raw()})
	want[*protocol.QueueDeclareOk](p)
	p.flood(1, 2, 0)
	synctest.Wait()
	return n, p
}

// stallDeletion has the machine delete q. The session hears of it once the result is closed.
func stallDeletion(n *node, p *piped) chan struct{} {
	n.hold()
	p.send(1, &protocol.QueueDelete{Queue: "q"})
	synctest.Wait()
	thaw := make(chan struct{})
	n.env.Registry.Each(func(s *Session) { s.writer.box.order(func(*writer) { <-thaw }) })
	synctest.Wait()
	n.lift()
	return thaw
}

// TestAStalledDeletionSparesAQueueThatHasBegunAnew, also if it has no condition.
func TestAStalledDeletionSparesAQueueThatHasBegunAnew(t *testing.T) {
	for _, kind := range []string{"classic", "quorum"} {
		synctest.Test(t, func(t *testing.T) {
			n, p := replicatedQueue(t, kind)
			thaw := stallDeletion(n, p)
			time.Sleep(8 * time.Second)
			n.pipe(0).flood(1, 3, 0)
			synctest.Wait()
			close(thaw)
			if e := want[*protocol.ChannelClose](p); e.ReplyCode != protocol.CodeNotFound || n.ready("q") != 3 {
				t.Errorf("%s: %s, and %d messages", kind, e.ReplyText, n.ready("q"))
			}
		})
	}
}

// TestASlowGroupDoesNotFailADeletion without conditions, whether it is slow once or every time.
func TestASlowGroupDoesNotFailADeletion(t *testing.T) {
	for _, slowAnswers := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			n, p := replicatedQueue(t, "classic")
			n.hold()
			p.send(1, &protocol.QueueDelete{Queue: "q"})
			for range slowAnswers {
				time.Sleep(8 * time.Second)
				n.step()
			}
			n.lift()
			if got := want[*protocol.QueueDeleteOk](p).MessageCount; got != 2 || n.editor.Catalog().VHost("/").Queue("q") != nil {
				t.Errorf("%d slow answers: %d messages, or the queue stays", slowAnswers, got)
			}
		})
	}
}

// TestADeletionThatTheStoreDoesNotAnswerIsNotCalledFailed, with or without a leader.
func TestADeletionThatTheStoreDoesNotAnswerIsNotCalledFailed(t *testing.T) {
	for _, leaderless := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			n, p := replicatedQueue(t, "classic")
			n.refuses.Store(leaderless)
			n.away.Store(true)
			p.send(1, &protocol.QueueDelete{Queue: "q"})
			if e := want[*protocol.ChannelClose](p); e.ReplyCode != protocol.CodeResourceLocked || !strings.Contains(e.ReplyText, "may still take effect") {
				t.Errorf("leaderless %v: %s", leaderless, e.ReplyText)
			}
		})
	}
}

// stuckOthers let a change wait until its time is over.
type stuckOthers struct{ slowOthers }

// Newest implements topology.Others.
func (*stuckOthers) Newest(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// TestADeletionEndsBeforeItsQueueBeginsAnew: its time counts from the request to the group. Nothing was sent, so it has simply failed.
func TestADeletionEndsBeforeItsQueueBeginsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, p := replicatedQueue(t, "classic")
		n.hold()
		asked := time.Now()
		p.send(1, &protocol.QueueDelete{Queue: "q"})
		synctest.Sleep(1500 * time.Millisecond)
		n.editor.Others = &stuckOthers{}
		n.lift()
		if e := want[*protocol.ChannelClose](p); time.Since(asked) >= 6*time.Second || strings.Contains(e.ReplyText, "may still") {
			t.Errorf("after %v: %s", time.Since(asked), e.ReplyText)
		}
	})
}

// TestPublishersDoNotKeepTheQueueOfASlowGroup: it begins anew between any two requests, and at once under a leader of the first release.
func TestPublishersDoNotKeepTheQueueOfASlowGroup(t *testing.T) {
	for old, secondAnswer := range map[bool]time.Duration{true: 0, false: 8 * time.Second} {
		t.Run(fmt.Sprint("old ", old), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, p := replicatedQueue(t, "classic")
				n.env.Old = func() bool { return old }
				thaw := stallDeletion(n, p)
				time.Sleep(8 * time.Second)
				n.pipe(0).flood(1, 3, 0)
				synctest.Wait()
				n.hold()
				close(thaw)
				time.Sleep(secondAnswer)
				n.lift()
				if want[*protocol.QueueDeleteOk](p); n.editor.Catalog().VHost("/").Queue("q") != nil {
					t.Error("the queue stays")
				}
			})
		})
	}
}

// TestALeaderlessDeletionThatWasNotSentTimesOut like any other request to the queue.
func TestALeaderlessDeletionThatWasNotSentTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, p := replicatedQueue(t, "classic")
		n.refuses.Store(true)
		n.editor.Others = &stuckOthers{}
		p.send(1, &protocol.QueueDelete{Queue: "q"})
		if e := want[*protocol.ChannelClose](p); e.ReplyCode != protocol.CodeNotFound || !strings.HasSuffix(e.ReplyText, "due to timeout") {
			t.Error(e.ReplyText)
		}
	})
}
