package session

import (
	"encoding/json"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/dispatch"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// workerBehind returns a client whose writer is blocked. On channel 1 it consumes q, and has read the first of its 4 messages. Channel 2 is open.
func (n *node) workerBehind() *piped {
	p := n.pipe(0)
	p.fill("results", 0)
	p.fill("q", 1)
	p.send(2, &protocol.ChannelOpen{})
	want[*protocol.ChannelOpenOk](p)
	p.send(1, &protocol.BasicQos{PrefetchCount: 2}, &protocol.BasicConsume{Queue: "q", ConsumerTag: "mine"})
	want[*protocol.BasicQosOk](p)
	want[*protocol.BasicConsumeOk](p)
	want[*protocol.BasicDeliver](p)
	synctest.Wait()
	n.pipe(0).floodTo("q", 1, 3, 1<<16) // the first delivery is not read
	return p
}

// TestWhichRequestsAnAckPasses while the writer is blocked: none that changes what its tag means.
func TestWhichRequestsAnAckPasses(t *testing.T) {
	type methods = []protocol.Method
	for name, c := range map[string]struct {
		channel  uint16
		requests methods
		left     uint64
	}{
		"qos":             {1, methods{&protocol.BasicQos{PrefetchCount: 5}}, 3},
		"another close":   {2, methods{&protocol.ChannelClose{}}, 3},
		"another consume": {2, methods{&protocol.BasicConsume{Queue: "results"}}, 3},
		"another get":     {2, methods{&protocol.BasicGet{Queue: "results"}}, 3},
		"another error":   {2, methods{&protocol.BasicGet{Queue: "none"}, &protocol.ChannelCloseOk{}}, 3},
		"another recover": {2, methods{&protocol.BasicRecover{Requeue: true}}, 3},
		"its own recover": {1, methods{&protocol.BasicRecover{Requeue: true}}, 4},
		"its own close":   {1, methods{&protocol.ChannelClose{}, &protocol.ChannelOpen{}}, 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.workerBehind()
			time.Sleep(time.Second)
			p.send(c.channel, c.requests...)
			p.send(1, &protocol.BasicAck{DeliveryTag: 1})
			time.Sleep(time.Second)
			if q := n.countsOf("q"); q.Ready+q.Unacked != c.left {
				t.Errorf("behind %s: %d ready and %d unacknowledged, want %d in all", name, q.Ready, q.Unacked, c.left)
			}
		})
	}
}

// TestARequeuePassesNoClose: a no-ack consumer of the closing channel would be given the message, and drop it.
func TestARequeuePassesNoClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("other", 0)
		p.fill("q", 1)
		p.send(1, &protocol.BasicConsume{Queue: "other", NoWait: true}, &protocol.BasicGet{Queue: "q"})
		want[*protocol.BasicGetOk](p)
		p.frame() // the header
		p.send(2, &protocol.ChannelOpen{}, &protocol.BasicConsume{Queue: "q", NoAck: true})
		want[*protocol.ChannelOpenOk](p)
		want[*protocol.BasicConsumeOk](p)
		n.pipe(0).floodTo("other", 1, 1, 1<<16) // its delivery is not read
		time.Sleep(time.Second)
		p.send(2, &protocol.ChannelClose{})
		p.send(1, &protocol.BasicNack{DeliveryTag: 1, Requeue: true})
		time.Sleep(time.Second)
		go func() { _, _ = io.Copy(io.Discard, p.conn) }()
		if time.Sleep(time.Second); n.ready("q") != 1 {
			t.Error("the message is lost")
		}
	})
}

// TestACancelPassesNoConsume: without a consumer, an auto-delete queue would end with its messages.
func TestACancelPassesNoConsume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.workerBehind()
		time.Sleep(time.Second)
		p.send(2, &protocol.BasicConsume{Queue: "q", NoWait: true})
		p.send(1, &protocol.BasicCancel{ConsumerTag: "mine", NoWait: true}, &protocol.BasicAck{DeliveryTag: 1})
		time.Sleep(time.Second)
		if n.countsOf("q").Consumers == 0 {
			t.Error("the queue has no consumer")
		}
	})
}

// TestAWorkerThatIsBehindCancels: it is given nothing more, and its acks hold up no other channel, although the writer is blocked.
func TestAWorkerThatIsBehindCancels(t *testing.T) {
	for tag, ready := range map[string]int{"mine": 2, "unknown": 1} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.workerBehind()
			time.Sleep(time.Second)
			p.send(1, &protocol.BasicCancel{ConsumerTag: tag, NoWait: true}, &protocol.BasicAck{DeliveryTag: 1})
			p.send(2, &protocol.QueueDeclare{Queue: "results", Durable: true, NoWait: true})
			p.floodTo("results", 2, 1, 0)
			time.Sleep(time.Second)
			if q, results := n.countsOf("q"), n.ready("results"); int(q.Ready) != ready || q.Ready+q.Unacked != 3 || results != 1 {
				t.Errorf("after a cancel of %q: %d ready, %d unacknowledged, %d results", tag, q.Ready, q.Unacked, results)
			}
		})
	}
}

// TestACancelledConsumerGetsNoneOfAGlobalPrefetch that a later ack frees.
func TestACancelledConsumerGetsNoneOfAGlobalPrefetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.env.GlobalQoS = true
		p := n.pipe(0)
		p.fill("a", 2)
		p.fill("b", 2)
		p.send(1, &protocol.BasicQos{PrefetchCount: 1, Global: true}, &protocol.BasicConsume{Queue: "b", ConsumerTag: "b", NoWait: true})
		want[*protocol.BasicQosOk](p)
		want[*protocol.BasicDeliver](p)
		p.frame() // the header
		p.send(1, &protocol.BasicConsume{Queue: "a", ConsumerTag: "a", NoWait: true})
		synctest.Wait()
		p.send(1, &protocol.BasicCancel{ConsumerTag: "a", NoWait: true}, &protocol.BasicAck{DeliveryTag: 1})
		if to := string(want[*protocol.BasicDeliver](p).ConsumerTag); to != "b" {
			t.Errorf("the next delivery is for %q", to)
		}
	})
}

// TestAClientThatHasExitedTakesNoMessages while its last frames still wait. Only what the failed write held may be lost.
func TestAClientThatHasExitedTakesNoMessages(t *testing.T) {
	const messages = 5
	for noAck, left := range map[bool]int{true: messages, false: 1 + messages} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p, other := n.pipe(0), n.pipe(0)
			p.fill("q", 0)
			p.fill("results", 0)
			slow := topology.PolicyWish{Pattern: "results", Definition: map[string]any{"max-publish-rate": json.Number("1")}}
			if _, err := n.editor.PutPolicy(t.Context(), "/", "slow", false, slow); err != nil {
				t.Fatal(err)
			}
			p.send(1, &protocol.QueueDeclare{Queue: "own", Exclusive: true, AutoDelete: true, NoWait: true},
				&protocol.BasicConsume{Queue: "own", NoAck: true, NoWait: true}, &protocol.BasicConsume{Queue: "q", NoAck: noAck})
			want[*protocol.BasicConsumeOk](p)
			p.write(publishesTo("results", 1, 5, 0))
			p.send(1, &protocol.BasicGet{Queue: "q", NoAck: true}, &protocol.BasicConsume{Queue: "q", NoAck: true})
			p.conn.Close()
			for range 1 + messages {
				other.write(publishesTo("q", 1, 1, 0))
				time.Sleep(100 * time.Millisecond)
			}
			if n.countsOf("own").Consumers != 1 {
				t.Error("its own queue has ended, which its last frames may name")
			}
			time.Sleep(2 * bufferedTimeout)
			if ready, results := n.ready("q"), n.ready("results"); ready != left || results != 5 {
				t.Errorf("no-ack %v: %d of %d messages are left, and there are %d results", noAck, ready, 1+messages, results)
			}
		})
	}
}

// TestTheMessagesOfAClientThatExitsStayInOrder for the next single active consumer: those that it was sent, those that a limit or a full
// socket held back, and the rest.
func TestTheMessagesOfAClientThatExitsStayInOrder(t *testing.T) {
	const messages = 12
	for _, kind := range []string{"classic", "quorum"} {
		for _, held := range []map[string]any{{"max-deliver-rate": json.Number("2")}, {"max-length": json.Number("100")}} {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				if _, err := n.editor.PutPolicy(t.Context(), "/", "p", false, topology.PolicyWish{Pattern: "q", Definition: held}); err != nil {
					t.Fatal(err)
				}
				p, next := n.pipe(0), n.pipe(0)
				arguments := protocol.Table{{Key: "x-queue-type", Value: kind}, {Key: "x-single-active-consumer", Value: true}}.Raw()
				p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments, NoWait: true}, &protocol.BasicQos{PrefetchCount: 8},
					&protocol.BasicConsume{Queue: "q"})
				want[*protocol.BasicQosOk](p)
				want[*protocol.BasicConsumeOk](p)
				next.send(1, &protocol.BasicConsume{Queue: "q"})
				want[*protocol.BasicConsumeOk](next)
				if held["max-length"] == nil {
					go func() { _, _ = io.Copy(io.Discard, p.conn) }()
				}
				for size := 1; size <= messages; size++ { // a message is known by its size
					next.write(publishesTo("q", 1, 1, size))
					synctest.Wait()
				}
				p.conn.Close()
				for size := 1; size <= messages; size++ {
					want[*protocol.BasicDeliver](next)
					next.frame() // the header
					if body, _ := next.frame(); len(body.Payload) != size {
						t.Fatalf("%s queue with %v: message %d comes in place %d", kind, held, len(body.Payload), size)
					}
				}
			})
		}
	}
}

// TestInputOutlastsASlowDiskAfterAWriteHasFailed.
func TestInputOutlastsASlowDiskAfterAWriteHasFailed(t *testing.T) {
	const messages, size = 128, dispatch.Window / 64
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 0)
		n.env.Registry.Each(func(s *Session) { _ = s.conn.SetWriteDeadline(longAgo) })
		p.send(1, &protocol.ChannelFlow{Active: true})
		n.hold()
		p.flood(1, messages, size)
		time.Sleep(bufferedTimeout / 2)
		n.lift()
		time.Sleep(bufferedTimeout)
		if open, ready := n.connections(), n.ready("q"); open != 0 || ready != messages {
			t.Errorf("%d connections are open, and %d of %d messages have arrived", open, ready, messages)
		}
	})
}

// TestAGetThatCrossesTheCloseOfItsConnection: a channel with held-back deliveries returns what it has not sent, unflagged. So it must not
// send any of that afterwards.
func TestAGetThatCrossesTheCloseOfItsConnection(t *testing.T) {
	for _, noAck := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			n.env.GlobalQoS, n.env.Replicated = true, true
			p := n.pipe(0)
			for _, name := range []string{"a", "b", "q"} {
				p.send(1, &protocol.QueueDeclare{Queue: name, Durable: true})
				want[*protocol.QueueDeclareOk](p)
				p.floodTo(name, 1, 1, 0)
				synctest.Wait()
			}
			p.send(1, &protocol.BasicQos{PrefetchCount: 1, Global: true})
			want[*protocol.BasicQosOk](p)
			p.send(1, &protocol.BasicConsume{Queue: "a", ConsumerTag: "a", NoWait: true}, &protocol.BasicConsume{Queue: "b", ConsumerTag: "b", NoWait: true})
			want[*protocol.BasicDeliver](p)
			p.frame() // its header
			synctest.Wait()

			n.hold()
			p.send(1, &protocol.BasicGet{Queue: "q", NoAck: noAck})
			p.send(0, &protocol.ConnectionClose{})
			synctest.Wait()
			n.lift()
			want[*protocol.ConnectionCloseOk](p)

			next := n.pipe(0)
			next.send(1, &protocol.BasicGet{Queue: "q"})
			if want[*protocol.BasicGetOk](next).Redelivered {
				t.Error("a message that nobody was sent is flagged")
			}
		})
	}
}

// TestANoAckDeliveryThatCrossesTheCloseComesOnce: a replicated queue takes it back, so it is not sent as well.
func TestANoAckDeliveryThatCrossesTheCloseComesOnce(t *testing.T) {
	for _, request := range []protocol.Method{&protocol.BasicGet{Queue: "q", NoAck: true}, &protocol.BasicConsume{Queue: "q", NoAck: true, NoWait: true}} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			n.env.Replicated = true
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true})
			want[*protocol.QueueDeclareOk](p)
			p.write(publishesTo("q", 1, 1, 0))
			n.hold()
			p.send(1, request)
			p.send(0, &protocol.ConnectionClose{})
			synctest.Wait()
			n.lift()
			want[*protocol.ConnectionCloseOk](p)
			if n.ready("q") != 1 {
				t.Error("the message is lost")
			}
		})
	}
}
