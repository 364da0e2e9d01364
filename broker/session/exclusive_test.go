package session

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestExclusiveQueuesGoThoughTheMetadataIsAway: their connection ends while nothing can be deleted, by itself or by a bug. They go
// as soon as it can, and their names are free.
func TestExclusiveQueuesGoThoughTheMetadataIsAway(t *testing.T) {
	for name, end := range map[string]func(n *node, conn *amqp.Connection){
		"closed":   func(_ *node, conn *amqp.Connection) { _ = conn.Close() },
		"by a bug": func(n *node, _ *amqp.Connection) { n.explode() },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			ctx, stop := context.WithCancel(context.Background())
			paid := make(chan struct{})
			go func() {
				defer close(paid)
				n.editor.DeletePending(ctx)
			}()
			defer func() { stop(); <-paid }()
			conn := n.dial()
			ch, err := conn.Channel()
			if err != nil {
				t.Fatal(err)
			}
			for _, queue := range []string{"mine", "mine too"} {
				if _, err := ch.QueueDeclare(queue, false, false, true, false, nil); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := ch.Consume("mine", "", true, false, false, false, nil); err != nil {
				t.Fatal(err)
			}
			n.away.Store(true)
			end(n, conn)
			eventually(t, "the connection is over", func() bool {
				left := 0
				n.env.Registry.Each(func(*Session) { left++ })
				return left == 0
			})
			if n.editor.Catalog().VHost("/").QueueCount() != 2 {
				t.Fatal("they were deleted while the metadata was away")
			}
			n.away.Store(false)
			eventually(t, "they are gone", func() bool { return n.editor.Catalog().VHost("/").QueueCount() == 0 })
			if _, err := n.channel().QueueDeclare("mine", false, false, true, false, nil); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestAConnectionEndsBeforeItsExclusiveQueueDoes: who declares that again meanwhile is to wait, not to be refused.
func TestAConnectionEndsBeforeItsExclusiveQueueDoes(t *testing.T) {
	n := newNode(t)
	ch := n.channel()
	if _, err := ch.QueueDeclare("mine", false, false, true, false, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := ch.Consume("mine", "", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	owner := n.editor.Catalog().VHost("/").Queue("mine").Owner.Session
	if Ends(n.env.Inboxes, owner) || !Ends(n.env.Inboxes, owner+2) {
		t.Error("an open connection is said to end, or an unknown one to last")
	}
	n.hold()
	sentAway := ch.NotifyClose(make(chan *amqp.Error, 1))
	n.env.Registry.CloseVHost("/", protocol.Errorf(protocol.CodeConnectionForced, "maintenance"))
	<-sentAway
	if n.editor.Catalog().VHost("/").Queue("mine") == nil || !Ends(n.env.Inboxes, owner) {
		t.Error("the queue is gone already, or its connection is said to last")
	}
}

// TestAnExclusiveQueueGoesThoughItsDeclarationFailed: the metadata store takes it late, before the connection ends or behind that.
func TestAnExclusiveQueueGoesThoughItsDeclarationFailed(t *testing.T) {
	for _, when := range []string{"before", "behind"} {
		t.Run(when, func(t *testing.T) {
			n := newSilentNode(t)
			n.env.Replicated = true
			n.editor.Listen(n.env.DropOwnerless)
			n.listen()
			var pending sync.WaitGroup
			t.Cleanup(pending.Wait)
			pending.Go(func() { n.editor.DeletePending(t.Context()) })
			conn := n.dial()
			ch, err := conn.Channel()
			if err != nil {
				t.Fatal(err)
			}
			n.away.Store(true)
			if _, err := ch.QueueDeclare("mine", false, false, true, false, nil); err == nil {
				t.Fatal("it is declared while the metadata are away")
			}
			n.away.Store(false)
			late := topology.QueueDeclaration{VHost: "/", Name: "mine", Exclusive: true}
			n.env.Registry.Each(func(s *Session) { late.Owner = s.owner() })
			if when == "behind" {
				_ = conn.Close()
			}
			if _, err := n.editor.DeclareQueue(t.Context(), late, auth.System, nil); err != nil {
				t.Fatal(err)
			}
			_ = conn.Close()
			eventually(t, "it is gone", func() bool { return n.editor.Catalog().VHost("/").QueueCount() == 0 })
		})
	}
}

// TestAnExclusiveQueueGoesThoughItsDeletionFailed: it is still its connection's, and nobody else could ever delete it or use its name.
func TestAnExclusiveQueueGoesThoughItsDeletionFailed(t *testing.T) {
	for name, replicated := range map[string]bool{"standalone": false, "in a cluster": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				n.env.Replicated = replicated
				p := n.pipe(0)
				p.send(1, &protocol.QueueDeclare{Queue: "mine", Exclusive: true})
				want[*protocol.QueueDeclareOk](p)
				n.away.Store(true)
				p.send(1, &protocol.QueueDelete{Queue: "mine"})
				want[*protocol.ChannelClose](p)
				n.away.Store(false)
				p.send(0, &protocol.ConnectionClose{})
				want[*protocol.ConnectionCloseOk](p)
				if n.editor.Catalog().VHost("/").Queue("mine") != nil {
					t.Error("the queue has outlived its connection")
				}
			})
		})
	}
}
