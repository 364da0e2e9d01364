package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestAClientThatDoesNotReadCanRequeueAndPublish, without a wait for each message.
func TestAClientThatDoesNotReadCanRequeueAndPublish(t *testing.T) {
	for name, requeue := range map[string]func(tag uint64) protocol.Method{
		"nack":    func(tag uint64) protocol.Method { return &protocol.BasicNack{DeliveryTag: tag, Requeue: true} },
		"recover": func(uint64) protocol.Method { return &protocol.BasicRecoverAsync{Requeue: true} },
	} {
		for _, global := range []bool{false, true} { // under a global prefetch count only the writer settles
			synctest.Test(t, func(t *testing.T) {
				const messages = 50
				n := newSilentNode(t)
				n.env.GlobalQoS = true
				p := n.pipe(0)
				p.receiveOwn(0, messages, []byte("x"))
				p.send(1, &protocol.BasicQos{PrefetchCount: 1000, Global: global}) // its answer is not read
				synctest.Wait()
				began := time.Now()
				defer time.AfterFunc(time.Minute, func() { p.conn.Close() }).Stop()
				for tag := range uint64(messages) {
					p.send(1, requeue(tag+1))
					p.write(octetsOf(1, 10))
				}
				if took := time.Since(began); took > 10*blockedTime {
					t.Errorf("%s, global %v: it took %v", name, global, took)
				}
			})
		}
	}
}
