package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestAPublisherYieldsToConsumers, unless a disk and its confirms keep it back. It is not stopped by one that is stuck.
func TestAPublisherYieldsToConsumers(t *testing.T) {
	const messages, size = 200, 100_000
	for _, c := range []struct{ durable, confirms, consumed, yields bool }{
		{false, false, true, true}, {false, true, true, true}, {false, false, false, false},
		{true, false, true, true}, {true, true, true, false}, {true, false, false, false},
	} {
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
			if c.confirms {
				publisher.send(1, &protocol.ConfirmSelect{})
				want[*protocol.ConfirmSelectOk](publisher)
			}
			go func() {
				one := publishesTo("q", 1, 1, size)
				for range messages {
					_, _ = publisher.conn.Write(one) // the test may end first
					time.Sleep(time.Nanosecond)      // the group catches up: a publisher does not wait to hear of a durable backlog
				}
			}()
			time.Sleep(yieldPause / 2)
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

// TestALongBacklogFillsADurableQueueAtFullSpeed: its consumers will not catch up by a pause.
func TestALongBacklogFillsADurableQueueAtFullSpeed(t *testing.T) {
	const size, short = 1 << 20, shortBacklog >> 20
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		consumer, publisher := n.pipe(0), n.pipe(0)
		consumer.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true}, &protocol.BasicQos{PrefetchCount: 1}, &protocol.BasicConsume{Queue: "q"})
		want[*protocol.QueueDeclareOk](consumer)
		want[*protocol.BasicQosOk](consumer)
		want[*protocol.BasicConsumeOk](consumer)
		publisher.flood(1, short+30, size)
		time.Sleep((short + 5) * yieldMax)
		if ready := n.ready("q"); ready < short+29 {
			t.Errorf("%d messages are taken", ready)
		}
	})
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
			publisher.send(1, &protocol.ConfirmSelect{})
			want[*protocol.ConfirmSelectOk](publisher)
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
