package session

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/protocol"
)

// TestAnEndingConnectionIsNotGivenWhatItRequeues: a no-ack consumer on another of its channels would lose the message, and one with acks
// would fail it a second time, beyond its delivery limit.
func TestAnEndingConnectionIsNotGivenWhatItRequeues(t *testing.T) {
	for how, end := range map[string]func(*piped){
		"close": func(p *piped) { p.send(0, &protocol.ConnectionClose{}) },
		"error": func(p *piped) { p.send(1, &protocol.ChannelFlow{}) },
		"cut":   func(p *piped) { p.conn.Close() },
	} {
		for _, noAck := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/noAck=%v", how, noAck), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newSilentNode(t)
					end(n.siblings(noAck))
					synctest.Wait()
					if n.ready("q") != 1 {
						t.Error("the message is lost")
					}
				})
			})
		}
	}
}

// siblings returns a client whose channel 1 holds the message of q and has a delivery held back. Its channel 2 consumes from q.
func (n *node) siblings(noAck bool) *piped {
	n.env.GlobalQoS = true
	p := n.pipe(0)
	go p.messagesUntilEnd()
	do := func(channel uint16, methods ...protocol.Method) {
		p.send(channel, methods...)
		synctest.Wait()
	}
	limited := protocol.Table{field("x-queue-type", "quorum"), field("x-delivery-limit", int32(1))}
	do(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: limited.Raw()}, &protocol.QueueDeclare{Queue: "other"})
	p.write(append(publishesTo("q", 1, 1, 0), publishesTo("other", 1, 2, 0)...))
	do(1, &protocol.BasicGet{Queue: "q"})
	do(2, &protocol.ChannelOpen{}, &protocol.BasicConsume{Queue: "q", NoAck: noAck})
	do(1, &protocol.BasicQos{PrefetchCount: 1, Global: true}, &protocol.BasicConsume{Queue: "other"}, &protocol.BasicConsume{Queue: "other"})
	return p
}
