package session

import (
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
