package session

import (
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/protocol"
)

// TestADeliveryFreesItsKey: with automatic acknowledgement a queue of a cluster keeps a message until the session has sent it. Whoever has the
// message may publish the next with the same deduplication key, as on a single broker.
func TestADeliveryFreesItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.env.Replicated = true
		p := n.pipe(0)
		arguments := protocol.Table{{Key: "x-message-deduplication", Value: true}}.Raw()
		p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments}, &protocol.BasicConsume{Queue: "q", NoAck: true})
		want[*protocol.QueueDeclareOk](p)
		want[*protocol.BasicConsumeOk](p)
		headers := protocol.Table{{Key: "x-deduplication-header", Value: "key"}}.Raw()
		properties := protocol.AppendWithHeaders(nil, (&protocol.PropertyList{}).Append(nil), headers)
		one := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte("q")})
		one = protocol.AppendContent(one, 1, properties, nil, 131072)
		for range 2 { // the first delivery is being written when the second message comes
			p.write(one)
			synctest.Wait()
		}
		deliveries := 0
		p.send(1, &protocol.BasicGet{Queue: "q"})
		for f, ok := p.frame(); ok; f, ok = p.frame() {
			if f.Type != protocol.FrameMethod {
				continue
			}
			if id, _ := protocol.SplitMethod(f.Payload); id != protocol.BasicDeliverID {
				break
			}
			deliveries++
			synctest.Wait()
		}
		if deliveries != 2 {
			t.Errorf("%d of 2 messages are delivered", deliveries)
		}
	})
}
