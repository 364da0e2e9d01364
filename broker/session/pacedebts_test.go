package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestAConnectionForEachMessageIsHeldToTheRate, and so leaves no debt for others to pay.
func TestAConnectionForEachMessageIsHeldToTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.pipe(0).fill("q", 0)
		n.limitUser(topology.PublishRate, 10)
		began := time.Now()
		for range 105 {
			p := n.pipe(0)
			p.write(protocol.AppendMethodFrame(publishesTo("q", 1, 1, 0), 0, &protocol.ConnectionClose{}))
			want[*protocol.ConnectionCloseOk](p)
			p.conn.Close()
		}
		if took := time.Since(began); !near(int(took.Milliseconds()), 10_000) || n.ready("q") != 105 {
			t.Errorf("%d messages took %v", n.ready("q"), took)
		}
	})
}

// TestHowLongAConnectionThatClosesInDebtWaits: not at all if it would be given messages meanwhile.
func TestHowLongAConnectionThatClosesInDebtWaits(t *testing.T) {
	for consumer, wait := range map[string]time.Duration{"none": bufferedTimeout, "manual": 0, "no-ack": 0} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.fill("q", 0)
			if consumer != "none" {
				p.send(1, &protocol.BasicConsume{Queue: "q", NoAck: consumer == "no-ack"})
				want[*protocol.BasicConsumeOk](p)
			}
			n.limitUser(topology.PublishBytesRate, 1)
			began := time.Now()
			p.write(protocol.AppendMethodFrame(publishesTo("none", 1, 1, 1000), 0, &protocol.ConnectionClose{}))
			want[*protocol.ConnectionCloseOk](p)
			if took := time.Since(began); took != wait {
				t.Errorf("consumer %s: the close took %v, want %v", consumer, took, wait)
			}
		})
	}
}

// TestAConsumerForEachMessageIsHeldToTheRate, and so leaves no debt for others to pay.
func TestAConsumerForEachMessageIsHeldToTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 0)
		p.write(publishesTo("q", 1, 105, 0))
		p.send(1, &protocol.BasicQos{PrefetchCount: 1})
		want[*protocol.BasicQosOk](p)
		n.limitUser(topology.DeliverRate, 10)
		began := time.Now()
		for range 105 {
			p.send(1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "c", NoWait: true})
			want[*protocol.BasicDeliver](p)
			p.frame() // the header
			p.send(1, &protocol.BasicCancel{ConsumerTag: "c"})
			want[*protocol.BasicCancelOk](p)
		}
		if took := time.Since(began); !near(int(took.Milliseconds()), 10_000) {
			t.Errorf("105 messages took %v", took)
		}
	})
}

// TestRefusedDeclarationsLeaveNoDebt for other connections to pay.
func TestRefusedDeclarationsLeaveNoDebt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitUser(topology.DeclareRate, 10)
		p, other := n.pipe(0), n.pipe(0)
		p.fill("q", 0)
		for range 50 {
			for _, m := range []protocol.Method{
				&protocol.QueueDeclare{Queue: "none", Passive: true}, &protocol.ExchangeDeclare{Exchange: "none", Passive: true},
				&protocol.QueueDeclare{Queue: "q", AutoDelete: true}, &protocol.QueueBind{Queue: "q", Exchange: "none"},
			} {
				p.send(1, m)
				want[*protocol.ChannelClose](p)
				p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{})
				want[*protocol.ChannelOpenOk](p)
			}
		}
		began := time.Now()
		other.fill("a", 0)
		other.fill("b", 0)
		if took := time.Since(began); took > time.Second {
			t.Errorf("two declarations took %v", took)
		}
	})
}

// TestANoAckConsumerInTheBurstOfTheCloseEndsAtOnce, although the writer has not seen it when the close is read.
func TestANoAckConsumerInTheBurstOfTheCloseEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p, other := n.pipe(0), n.pipe(0)
		p.fill("q", 0)
		p.send(2, &protocol.ChannelOpen{})
		want[*protocol.ChannelOpenOk](p)
		n.limitUser(topology.PublishBytesRate, 1)
		burst := protocol.AppendMethodFrame(publishesTo("none", 1, 1, 1000), 2, &protocol.BasicConsume{Queue: "q", NoAck: true, NoWait: true})
		p.write(protocol.AppendMethodFrame(burst, 0, &protocol.ConnectionClose{}))
		time.Sleep(time.Second)
		other.write(publishesTo("q", 1, 1, 0))
		synctest.Wait()
		if n.ready("q") != 1 {
			t.Error("a message went to a client that had closed its connection a second before")
		}
	})
}
