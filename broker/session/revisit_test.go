package session

import (
	"context"
	"testing"
	"testing/synctest"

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
