package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestAPublisherYieldsToConsumers of a queue that is not durable, and is not stopped by one that is stuck.
func TestAPublisherYieldsToConsumers(t *testing.T) {
	const messages, size = 200, 100_000
	for _, c := range []struct{ durable, consumed, yields bool }{{false, true, true}, {false, false, false}, {true, true, false}} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			consumer, publisher := n.pipe(0), n.pipe(0)
			consumer.send(1, &protocol.QueueDeclare{Queue: "q", Durable: c.durable}, &protocol.BasicQos{PrefetchCount: 1})
			want[*protocol.QueueDeclareOk](consumer)
			want[*protocol.BasicQosOk](consumer)
			if c.consumed {
				consumer.send(1, &protocol.BasicConsume{Queue: "q"})
				want[*protocol.BasicConsumeOk](consumer)
			}
			publisher.flood(1, messages, size)
			synctest.Wait()
			if ready := n.ready("q"); (ready < messages/3) != c.yields {
				t.Errorf("%+v: %d of %d messages are taken at once", c, ready, messages)
			}
			time.Sleep(200 * time.Millisecond)
			if ready := n.ready("q"); ready < messages-1 {
				t.Errorf("%+v: %d of %d messages are taken at 100 MB a second", c, ready, messages)
			}
		})
	}
}

// TestAPublisherHasLessUnderWayWhileConsumersAreBehind, of a durable queue: their acknowledgements would wait for all of it.
func TestAPublisherHasLessUnderWayWhileConsumersAreBehind(t *testing.T) {
	const messages, size = 100, 100_000
	for _, consumed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			consumer, publisher := n.pipe(0), n.pipe(0)
			consumer.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true}, &protocol.BasicQos{PrefetchCount: 1})
			want[*protocol.QueueDeclareOk](consumer)
			want[*protocol.BasicQosOk](consumer)
			if consumed {
				consumer.send(1, &protocol.BasicConsume{Queue: "q"})
				want[*protocol.BasicConsumeOk](consumer)
			}
			for range messages {
				publisher.flood(1, 1, size)
				synctest.Wait()
			}
			n.hold()
			publisher.flood(1, messages, size)
			synctest.Wait()
			if waiting := n.waiting.Load(); (waiting < 2*yieldEvery) != consumed {
				t.Errorf("with a consumer: %v; %d bytes are under way", consumed, waiting)
			}
			n.lift()
			synctest.Wait()
			if ready := n.ready("q"); ready < 2*messages-1 {
				t.Errorf("with a consumer: %v; %d of %d messages are taken", consumed, ready, 2*messages)
			}
		})
	}
}
