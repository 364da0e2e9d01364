package session

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// slowOthers are nodes for which a change waits while something happens, once.
type slowOthers struct{ meanwhile func() }

// Newest implements topology.Others.
func (*slowOthers) Newest(context.Context) error { return nil }

// Spread implements topology.Others.
func (o *slowOthers) Spread(context.Context, int64, bool) error {
	if do := o.meanwhile; do != nil {
		o.meanwhile = nil
		do()
	}
	return nil
}

// TestAQueueThatEndsWhileItsDeclarationWaitsForOtherNodes is made anew.
func TestAQueueThatEndsWhileItsDeclarationWaitsForOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, others := newSilentNode(t), &slowOthers{}
		n.env.Replicated, n.editor.Others = true, others
		p, declare := n.pipe(0), &protocol.QueueDeclare{Queue: "q", Durable: true, AutoDelete: true}
		p.send(1, declare)
		want[*protocol.QueueDeclareOk](p)
		others.meanwhile = func() {
			if err := n.editor.DeleteQueue(t.Context(), "/", "q", 0, nil); err != nil {
				t.Error(err)
			}
		}
		p.send(1, declare)
		want[*protocol.QueueDeclareOk](p)
		if n.editor.Catalog().VHost("/").Queue("q") == nil {
			t.Error("the queue is declared, and is not there")
		}
	})
}

// TestAQueueThatExpiredByAPolicyThatIsClearedSince is made anew like any other that has ended.
func TestAQueueThatExpiredByAPolicyThatIsClearedSince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, declare := declareExpiring(t, n)
		old := n.editor.Catalog().VHost("/").Queue("q")
		time.Sleep(2 * time.Second)
		if _, err := n.editor.DeletePolicy(t.Context(), "/", "p", false); err != nil {
			t.Fatal(err)
		}
		p.send(1, declare)
		synctest.Wait()
		if err := n.editor.DeleteQueue(t.Context(), "/", "q", old.ID, nil); err != nil { // as its leader does
			t.Fatal(err)
		}
		want[*protocol.QueueDeclareOk](p)
		if n.editor.Catalog().VHost("/").Queue("q") == nil {
			t.Error("the queue is declared, and is not there")
		}
	})
}

// TestADeclarationComesBeforeAPolicyIsClearedInTheLog, and keeps the queue as it would have under that policy.
func TestADeclarationComesBeforeAPolicyIsClearedInTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, declare := declareExpiring(t, n)
		time.Sleep(900 * time.Millisecond)
		n.deaf = 200 * time.Millisecond
		if _, err := n.editor.DeletePolicy(t.Context(), "/", "p", false); err != nil {
			t.Fatal(err)
		}
		p.send(1, declare)
		want[*protocol.QueueDeclareOk](p)
		time.Sleep(time.Minute)
		p.send(1, &protocol.BasicGet{Queue: "q"})
		want[*protocol.BasicGetEmpty](p)
	})
}

// declareExpiring declares a queue that a policy lets expire after a second.
func declareExpiring(t *testing.T, n *node) (*piped, *protocol.QueueDeclare) {
	policy := topology.PolicyWish{Pattern: "q", Definition: map[string]any{"expires": json.Number("1000")}}
	if _, err := n.editor.PutPolicy(t.Context(), "/", "p", false, policy); err != nil {
		t.Fatal(err)
	}
	p, declare := n.pipe(0), &protocol.QueueDeclare{Queue: "q", Durable: true}
	p.send(1, declare)
	want[*protocol.QueueDeclareOk](p)
	return p, declare
}

// silentOthers are nodes of which it cannot be known what they have.
type silentOthers struct{ slowOthers }

// Spread implements topology.Others.
func (*silentOthers) Spread(context.Context, int64, bool) error { return errors.New("nobody answers") }

// TestNoDeclareOkForAQueueThatOtherNodesMayLack: they would confirm its messages and drop them.
func TestNoDeclareOkForAQueueThatOtherNodesMayLack(t *testing.T) {
	for _, passive := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
			want[*protocol.QueueDeclareOk](p)
			n.editor.Others = &silentOthers{}
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Passive: passive})
			if closed := want[*protocol.ChannelClose](p); closed.ReplyCode != protocol.CodeResourceLocked {
				t.Errorf("passive %v: %s", passive, closed.ReplyText)
			}
		})
	}
}

// TestAQueueWhoseNodeComesBackWithoutIt, while a declaration waits for that node: the metadata have it a little longer.
func TestAQueueWhoseNodeComesBackWithoutIt(t *testing.T) {
	for _, passive := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, others := newSilentNode(t), &slowOthers{}
			n.env.Replicated, n.editor.Others = true, others
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q"})
			want[*protocol.QueueDeclareOk](p)
			old := n.editor.Catalog().VHost("/").Queue("q")
			others.meanwhile = func() {
				n.group.Follow([]topology.QueueChange{{Before: old}})
				time.AfterFunc(time.Second, func() {
					if err := n.editor.DeleteQueue(t.Context(), "/", "q", old.ID, nil); err != nil {
						t.Error(err)
					}
				})
			}
			p.send(1, &protocol.QueueDeclare{Queue: "q", Passive: passive})
			if passive {
				if closed := want[*protocol.ChannelClose](p); closed.ReplyCode != protocol.CodeNotFound {
					t.Error(closed.ReplyText)
				}
				return
			}
			want[*protocol.QueueDeclareOk](p)
			if q := n.editor.Catalog().VHost("/").Queue("q"); q == nil || q.ID == old.ID {
				t.Error("the queue is declared, and was not made anew")
			}
		})
	}
}
