package session

import (
	"context"
	"errors"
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
