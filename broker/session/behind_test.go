package session

import (
	"context"
	"errors"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// aheadOthers are nodes whose changes this one sees only when it catches up.
type aheadOthers struct {
	slowOthers
	missed func()
}

// Newest implements topology.Others.
func (o *aheadOthers) Newest(context.Context) error {
	if do := o.missed; do != nil {
		o.missed = nil
		do()
	}
	return nil
}

// TestANodeThatIsBehindTakesNoQueueForNew: its declaration counts the messages, and keeps the queue from expiring.
func TestANodeThatIsBehindTakesNoQueueForNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, elsewhere := n.pipe(0), n.pipe(0)
		declare := &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.Table{field("x-expires", int32(3000))}.Raw()}
		n.editor.Others = &aheadOthers{missed: func() {
			elsewhere.send(1, declare)
			want[*protocol.QueueDeclareOk](elsewhere)
			elsewhere.write(publishesTo("q", 1, 1, 0))
			time.Sleep(2 * time.Second)
		}}
		p.send(1, declare)
		told := want[*protocol.QueueDeclareOk](p).MessageCount
		time.Sleep(2 * time.Second)
		if told != 1 || n.ready("q") != 1 {
			t.Errorf("declare-ok counts %d messages, and two seconds later there are %d", told, n.ready("q"))
		}
	})
}

// TestANodeThatIsBehindLetsConfirmedMessagesPass before it removes their way out of a deduplicating exchange.
func TestANodeThatIsBehindLetsConfirmedMessagesPass(t *testing.T) {
	for _, remove := range []protocol.Method{&protocol.ExchangeDelete{Exchange: "x"}, &protocol.ExchangeUnbind{Source: "x", Destination: "amq.fanout"}} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p, elsewhere := n.pipe(0), n.pipe(0)
			n.editor.AwaitRouted = func(context.Context, *topology.Queue) error { return errors.New("messages still wait") }
			n.editor.Others = &aheadOthers{missed: func() {
				size := protocol.Table{field("x-cache-size", int32(10))}.Raw()
				elsewhere.send(1, &protocol.ExchangeDeclare{Exchange: "x", Type: "x-message-deduplication", Arguments: size, NoWait: true},
					&protocol.ExchangeBind{Source: "x", Destination: "amq.fanout"})
				want[*protocol.ExchangeBindOk](elsewhere)
			}}
			p.send(1, remove)
			p.frame()
			if x := n.editor.Catalog().VHost("/").Exchange("x"); x == nil || x.Unbound() {
				t.Errorf("%T has not waited", remove)
			}
		})
	}
}

// TestANodeThatIsBehindChecksTheNewestPermissions before it takes messages out of a queue.
func TestANodeThatIsBehindChecksTheNewestPermissions(t *testing.T) {
	for _, m := range []protocol.Method{&protocol.QueueDelete{Queue: "late"}, &protocol.QueuePurge{Queue: "late"}, &protocol.BasicGet{Queue: "late"}} {
		t.Run(m.ID().String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				n.declareLate()
				n.env.MayRoute = func(<-chan struct{}) bool {
					_, err := n.editor.PutPermission(t.Context(), "/", "guest", "other", "other", "other")
					return err == nil
				}
				p := n.pipe(0)
				p.send(1, m)
				if closed := want[*protocol.ChannelClose](p); closed.ReplyCode != protocol.CodeAccessRefused {
					t.Error(closed)
				}
			})
		})
	}
}

// ownersAsked are groups that record the queues whose end is awaited.
type ownersAsked struct {
	Groups
	queues []*topology.Queue
}

// AwaitOwners implements Groups.
func (o *ownersAsked) AwaitOwners(queues iter.Seq[*topology.Queue], _ <-chan struct{}) {
	o.queues = slices.AppendSeq(o.queues, queues)
}

// TestANodeThatIsBehindTakesNoExchangeForNew: it may be about to go with its last queue.
func TestANodeThatIsBehindTakesNoExchangeForNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		asked := &ownersAsked{Groups: n.env.Groups}
		n.env.Groups = asked
		p, elsewhere := n.pipe(0), n.pipe(0)
		declare := &protocol.ExchangeDeclare{Exchange: "x", Type: "fanout", AutoDelete: true}
		n.editor.Others = &aheadOthers{missed: func() {
			elsewhere.send(1, declare, &protocol.QueueDeclare{Queue: "q", Exclusive: true, NoWait: true}, &protocol.QueueBind{Queue: "q", Exchange: "x"})
			want[*protocol.ExchangeDeclareOk](elsewhere)
			want[*protocol.QueueBindOk](elsewhere)
		}}
		p.send(1, declare)
		want[*protocol.ExchangeDeclareOk](p)
		if len(asked.queues) != 1 {
			t.Errorf("%d queues were awaited", len(asked.queues))
		}
	})
}
