package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestALateAnswerIsNotForTheNextChannel with the same number: it would take a commit-ok for that of its own transaction.
func TestALateAnswerIsNotForTheNextChannel(t *testing.T) {
	for name, request := range map[string]protocol.Method{
		"tx.commit":     &protocol.TxCommit{},
		"basic.consume": &protocol.BasicConsume{Queue: "q"},
		"basic.cancel":  &protocol.BasicCancel{ConsumerTag: "c"},
		"queue.purge":   &protocol.QueuePurge{Queue: "q"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-queue-type", "quorum")},
					&protocol.BasicConsume{Queue: "q", ConsumerTag: "c", Arguments: protocol.AppendField(nil, "x-consumer-timeout", int64(1000))})
				want[*protocol.QueueDeclareOk](p)
				want[*protocol.BasicConsumeOk](p)
				p.flood(1, 1, 0)
				want[*protocol.BasicDeliver](p)
				p.frame() // the header
				n.hold()
				p.send(1, &protocol.TxSelect{}, &protocol.BasicAck{DeliveryTag: 1}, request)
				want[*protocol.TxSelectOk](p)
				want[*protocol.ChannelClose](p) // the consumer was too slow
				p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{})
				want[*protocol.ChannelOpenOk](p)
				n.lift()
				synctest.Wait()
				p.send(1, &protocol.BasicQos{})
				want[*protocol.BasicQosOk](p)
			})
		})
	}
}

// TestALateAnswerDoesNotLetTheNextChannelGoOn, which waits for an answer of its own: what it has sent behind its request would overtake that.
func TestALateAnswerDoesNotLetTheNextChannelGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-queue-type", "quorum")},
			&protocol.BasicConsume{Queue: "q", Arguments: protocol.AppendField(nil, "x-consumer-timeout", int64(1000))})
		want[*protocol.QueueDeclareOk](p)
		want[*protocol.BasicConsumeOk](p)
		p.flood(1, 1, 0)
		want[*protocol.BasicDeliver](p)
		p.frame() // the header
		n.hold()
		p.send(1, &protocol.QueuePurge{Queue: "q"})
		want[*protocol.ChannelClose](p) // the consumer was too slow
		n.deaf = time.Second
		p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{}, &protocol.QueueDeclare{Queue: "new"}, &protocol.BasicConsume{Queue: "new"}, &protocol.BasicQos{})
		want[*protocol.ChannelOpenOk](p)
		want[*protocol.QueueDeclareOk](p)
		synctest.Wait()
		n.lift()
		want[*protocol.BasicConsumeOk](p)
		want[*protocol.BasicQosOk](p)
	})
}
