package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// slowRequest is answered when the metadata are on the disk. Its channel goes on meanwhile.
var slowRequest = &protocol.ExchangeDeclare{Exchange: "x", Type: "direct", Durable: true}

// fill declares a queue with so many messages, which have no body.
func (p *piped) fill(queue string, messages int) {
	p.t.Helper()
	p.send(1, &protocol.QueueDeclare{Queue: queue, Durable: true})
	want[*protocol.QueueDeclareOk](p)
	if messages > 0 {
		p.floodTo(queue, 1, messages, 0)
	}
	synctest.Wait()
}

// TestAConsumerThatIsCancelledBeforeItsConsumeOk has left: what it was given goes back with its channel, flagged if the client has seen it.
func TestAConsumerThatIsCancelledBeforeItsConsumeOk(t *testing.T) {
	for name, seen := range map[string]bool{"closed behind the delivery": true, "closed at once": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.fill("q", 1)
				n.slow.Store(true)
				p.send(1, slowRequest, &protocol.BasicConsume{Queue: "q", ConsumerTag: "c"}, &protocol.BasicCancel{ConsumerTag: "c"})
				if !seen {
					p.send(1, &protocol.ChannelClose{})
				}
				want[*protocol.ExchangeDeclareOk](p)
				want[*protocol.BasicConsumeOk](p)
				if seen {
					want[*protocol.BasicDeliver](p)
					p.frame() // the header
					p.send(1, &protocol.ChannelClose{})
				}
				want[*protocol.BasicCancelOk](p)
				want[*protocol.ChannelCloseOk](p)
				p.send(2, &protocol.ChannelOpen{}, &protocol.BasicGet{Queue: "q"})
				want[*protocol.ChannelOpenOk](p)
				if got := want[*protocol.BasicGetOk](p); got.Redelivered != seen {
					t.Errorf("redelivered is %v", got.Redelivered)
				}
			})
		})
	}
}

// TestAGetOkThatWaitsHasNoTagYet: a delivery passes it, and who acknowledges all up to that one does not mean a message that is still to come.
func TestAGetOkThatWaitsHasNoTagYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 1)
		p.send(1, &protocol.QueueDeclare{Queue: "other"}, &protocol.BasicConsume{Queue: "other"})
		want[*protocol.QueueDeclareOk](p)
		want[*protocol.BasicConsumeOk](p)
		n.slow.Store(true)
		p.send(1, slowRequest, &protocol.BasicGet{Queue: "q"})
		time.Sleep(syncTime / 2)
		n.pipe(0).floodTo("other", 1, 1, 0)
		delivered := want[*protocol.BasicDeliver](p).DeliveryTag
		p.frame() // the header
		p.send(1, &protocol.BasicAck{DeliveryTag: delivered, Multiple: true})
		want[*protocol.ExchangeDeclareOk](p)
		if got := want[*protocol.BasicGetOk](p).DeliveryTag; got != delivered+1 {
			t.Errorf("tag %d comes behind %d", got, delivered)
		}
		p.frame()
		p.send(1, &protocol.ChannelClose{})
		want[*protocol.ChannelCloseOk](p)
		if n.ready("q") != 1 {
			t.Error("the message that was not acknowledged is gone")
		}
	})
}

// TestWhatWaitsBehindAnAnswerIsNotLost with no-ack: if the client closes before it could be sent, it is in its queue.
func TestWhatWaitsBehindAnAnswerIsNotLost(t *testing.T) {
	for _, take := range []protocol.Method{&protocol.BasicConsume{Queue: "q", NoAck: true}, &protocol.BasicGet{Queue: "q", NoAck: true}} {
		for channel, closing := range []protocol.Method{&protocol.ConnectionClose{}, &protocol.ChannelClose{}} {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.fill("q", 1)
				n.slow.Store(true)
				p.send(1, slowRequest, take)
				synctest.Wait()
				p.send(uint16(channel), closing)
				time.AfterFunc(2*syncTime, func() { p.conn.Close() })
				got := 0
				for f, ok := p.frame(); ok; f, ok = p.frame() {
					if f.Type == protocol.FrameHeader {
						got++
					}
				}
				if synctest.Wait(); got+n.ready("q") != 1 {
					t.Errorf("%T, %T: %d messages have come, and %d are ready", take, closing, got, n.ready("q"))
				}
			})
		}
	}
}
