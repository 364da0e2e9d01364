package session

import (
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestWhatWasDeclaredElsewhereIsFound: a node that was frozen knows nothing of a queue and an exchange that others have declared meanwhile, until it
// has caught up. Whoever asks for them waits for that.
func TestWhatWasDeclaredElsewhereIsFound(t *testing.T) {
	for what, ask := range map[string]func(ch *amqp.Channel) error{
		"consume": func(ch *amqp.Channel) error {
			_, err := ch.Consume("late", "", false, false, false, false, nil)
			return err
		},
		"get":   func(ch *amqp.Channel) error { _, _, err := ch.Get("late", false); return err },
		"purge": func(ch *amqp.Channel) error { _, err := ch.QueuePurge("late", false); return err },
		"look": func(ch *amqp.Channel) error {
			_, err := ch.QueueDeclarePassive("late", true, false, false, false, nil)
			return err
		},
		"look at the exchange": func(ch *amqp.Channel) error {
			return ch.ExchangeDeclarePassive("late", "fanout", true, false, false, false, nil)
		},
	} {
		t.Run(what, func(t *testing.T) {
			n := newNode(t)
			n.env.MayRoute = func(<-chan struct{}) bool { n.declareLate(); return true }
			if err := ask(n.channel()); err != nil {
				t.Error(err)
			}
			n = newNode(t)
			n.env.MayRoute = func(<-chan struct{}) bool { return false }
			if err := ask(n.channel()); err == nil || !strings.Contains(err.Error(), "'late' in vhost '/' due to timeout") {
				t.Errorf("a node that cannot catch up says %v", err)
			}
		})
	}
}

// TestADeletionThatFindsNothing is answered only by a node that can know.
func TestADeletionThatFindsNothing(t *testing.T) {
	n := newNode(t)
	n.env.MayRoute = func(<-chan struct{}) bool { return false }
	_, err := n.channel().QueueDelete("late", false, false, false)
	if refusal, is := err.(*amqp.Error); !is || refusal.Code != amqp.NotFound {
		t.Errorf("a queue that may be there is deleted: %v", err)
	}
	n = newNode(t)
	n.env.MayRoute = func(<-chan struct{}) bool { n.declareLate(); return true }
	if _, err := n.channel().QueueDelete("late", false, false, false); err != nil || n.editor.Catalog().VHost("/").Queue("late") != nil {
		t.Errorf("a queue that was declared elsewhere is not deleted: %v", err)
	}
}

// declareLate declares a queue and an exchange as another node would.
func (n *node) declareLate() {
	q := topology.QueueDeclaration{VHost: "/", Name: "late", Durable: true}
	_, err := n.editor.DeclareQueue(n.t.Context(), q, auth.System, nil)
	if err == nil {
		x := topology.ExchangeDeclaration{VHost: "/", Name: "late", Type: "fanout", Durable: true}
		err = n.editor.DeclareExchange(n.t.Context(), x, auth.System, nil)
	}
	if err != nil {
		n.t.Error(err)
	}
}

// TestWhatAClientHasAbandonedIsNotDone: it has given up on a frozen node, and has filled the queue anew through another.
func TestWhatAClientHasAbandonedIsNotDone(t *testing.T) {
	for _, late := range []protocol.Method{&protocol.QueuePurge{Queue: "q"}, &protocol.QueueDelete{Queue: "q"}} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			var left atomic.Bool
			n.env.Abandoned = func(net.Conn) bool { return left.Load() }
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
			want[*protocol.QueueDeclareOk](p)
			p.flood(1, 2, 0)
			synctest.Wait()
			left.Store(true)
			p.send(1, late)
			want[*protocol.ConnectionClose](p)
			if synctest.Wait(); n.ready("q") != 2 {
				t.Errorf("%T: %d messages are left", late, n.ready("q"))
			}
		})
	}
}

// TestACopyOfAMessageForAnExclusiveQueue may be for a queue that was declared elsewhere: only the message alone is routed without a look.
func TestACopyOfAMessageForAnExclusiveQueue(t *testing.T) {
	for _, header := range []string{"CC", "BCC"} {
		n := newNode(t)
		var elsewhere atomic.Bool
		n.env.MayRoute = func(<-chan struct{}) bool {
			if elsewhere.Load() {
				n.declareLate()
			}
			return true
		}
		ch := n.channel()
		own, err := ch.QueueDeclare("", false, false, true, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		elsewhere.Store(true)
		if err := ch.PublishWithContext(t.Context(), "", own.Name, false, false, amqp.Publishing{Headers: amqp.Table{header: []any{"late"}}}); err != nil {
			t.Fatal(err)
		}
		if _, there, err := ch.Get("late", true); !there {
			t.Errorf("the copy by %s is lost: %v", header, err)
		}
	}
}
