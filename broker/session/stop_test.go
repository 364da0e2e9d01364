package session

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestAStopKeepsAnAutoDeleteQueue with its messages, whatever holds back deliveries to its consumer.
func TestAStopKeepsAnAutoDeleteQueue(t *testing.T) {
	for name, prepare := range map[string]func(*node, *piped){
		"nothing": func(*node, *piped) {},
		"a rate":  func(n *node, _ *piped) { n.limitUser(topology.DeliverRate, 1) },
		"the channel's prefetch": func(_ *node, p *piped) {
			p.fill("other", 1)
			p.send(1, &protocol.BasicQos{PrefetchCount: 1, Global: true}, &protocol.BasicConsume{Queue: "other"})
			want[*protocol.BasicQosOk](p)
			want[*protocol.BasicConsumeOk](p)
			want[*protocol.BasicDeliver](p)
			p.frame() // the header
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const all = 10
				n := newSilentNode(t)
				n.env.GlobalQoS = true
				p := n.pipe(0)
				p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, AutoDelete: true})
				want[*protocol.QueueDeclareOk](p)
				prepare(n, p)
				p.send(1, &protocol.BasicConsume{Queue: "q"})
				want[*protocol.BasicConsumeOk](p)
				go p.deliveries(new(atomic.Int64))
				p.flood(1, all, 0)
				synctest.Wait()
				n.env.Registry.Close(protocol.Errorf(protocol.CodeConnectionForced, "shutdown"))
				synctest.Wait()
				if ready := n.ready("q"); ready != all {
					t.Errorf("%d of %d messages are in the queue", ready, all)
				}
			})
		})
	}
}

// TestAStopAnswersAGetWithoutAck that is waiting for the disk: its queue does not keep the message.
func TestAStopAnswersAGetWithoutAck(t *testing.T) {
	for _, stuck := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.fill("q", 2)
			n.hold()
			get := &protocol.BasicGet{Queue: "q", NoAck: true}
			p.send(1, get, get)
			synctest.Wait()
			n.env.Registry.Close(protocol.Errorf(protocol.CodeConnectionForced, "shutdown"))
			if stuck { // the stop does not wait for ever
				p.frame()
				return
			}
			synctest.Wait()
			n.lift()
			synctest.Wait()
			if ready := n.ready("q"); ready != 1 {
				t.Errorf("%d messages are left", ready)
			}
			want[*protocol.BasicGetOk](p)
			p.frame() // the header
			want[*protocol.ConnectionClose](p)
		})
	}
}

// TestLosingTheVHostLosesNoMessage that is on its way to a client without acknowledgements.
func TestLosingTheVHostLosesNoMessage(t *testing.T) {
	for how, lose := range map[string]func(*node, *piped){
		"a review": func(n *node, _ *piped) {
			n.env.Registry.Each(func(s *Session) {
				s.writer.box.order(func(w *writer) { w.lose([]auth.Question{{VHost: "/"}}) })
			})
		},
		"a new secret": func(n *node, p *piped) {
			if _, err := n.editor.DeletePermission(n.t.Context(), "/", "guest"); err != nil {
				n.t.Fatal(err)
			}
			p.send(0, &protocol.ConnectionUpdateSecret{NewSecret: "guest"})
		},
	} {
		for _, take := range []protocol.Method{&protocol.BasicGet{Queue: "q", NoAck: true}, &protocol.BasicConsume{Queue: "q", NoAck: true}} {
			t.Run(how+", "+take.ID().String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					const all = 10
					n := newSilentNode(t)
					p := n.pipe(0)
					p.fill("q", all)
					n.hold()
					p.send(1, take)
					synctest.Wait()
					lose(n, p)
					synctest.Wait()
					n.lift()
					if given, ready := p.messagesUntilEnd(), n.ready("q"); given+ready != all {
						t.Errorf("of %d messages, %d were given and %d are left", all, given, ready)
					}
				})
			})
		}
	}
}

// messagesUntilEnd counts the messages that arrive until the broker closes the socket.
func (p *piped) messagesUntilEnd() (count int) {
	for f, ok := p.frame(); ok; f, ok = p.frame() {
		if f.Type == protocol.FrameHeader {
			count++
		}
	}
	return count
}

// TestAGetThatCannotBeAnsweredSettlesNothing in a queue that retains the message until it is sent.
func TestAGetThatCannotBeAnsweredSettlesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.env.Replicated = true
		p := n.pipe(0)
		p.fill("q", 1)
		n.hold()
		p.send(1, &protocol.BasicGet{Queue: "q", NoAck: true})
		synctest.Wait()
		p.send(2, &protocol.ChannelOpen{}) // the unread answer blocks the writer, so that the error and the message meet in one round
		synctest.Wait()
		n.env.Registry.Each(func(s *Session) {
			s.writer.box.order(func(w *writer) { w.refuse(reusedTag("tag")) })
		})
		n.lift()
		synctest.Wait()
		if given, ready := p.messagesUntilEnd(), n.ready("q"); given+ready != 1 {
			t.Errorf("%d messages were given and %d are left", given, ready)
		}
	})
}

// TestAShortHeartbeatDoesNotCutAStopShort: the client cannot answer connection.close while that still waits for the disk.
func TestAShortHeartbeatDoesNotCutAStopShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(1)
		p.fill("q", 1)
		n.hold()
		p.send(1, &protocol.BasicGet{Queue: "q", NoAck: true})
		synctest.Wait()
		n.env.Registry.CloseAll(protocol.Errorf(protocol.CodeConnectionForced, "maintenance"))
		time.AfterFunc(stalledTime/2, func() { n.lift() })
		given := p.messagesUntilEnd()
		time.Sleep(stalledTime)
		if ready := n.ready("q"); given+ready != 1 {
			t.Errorf("%d messages were given and %d are left", given, ready)
		}
	})
}

// TestASecondCloseWaitsForNoAckConsumersToo: here an operator closes a connection during a drain.
func TestASecondCloseWaitsForNoAckConsumersToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 3)
		n.hold()
		p.send(1, &protocol.BasicConsume{Queue: "q", NoAck: true})
		sent := make(chan int)
		go func() { sent <- p.messagesUntilEnd() }()
		synctest.Wait()
		forced := protocol.Errorf(protocol.CodeConnectionForced, "closed")
		go n.env.Registry.CloseAll(forced)
		synctest.Wait()
		n.env.Registry.Each(func(s *Session) { s.Close(forced) })
		synctest.Wait()
		n.lift()
		if got := <-sent; got+n.ready("q") != 3 {
			t.Errorf("%d of 3 messages were sent, and %d are in the queue", got, n.ready("q"))
		}
	})
}

// TestAClientThatIsSentAwayFindsItsConsumerGone, if that would be in its way when it reconnects at once. Others are not kept waiting,
// and a group that does not answer delays nobody for long.
func TestAClientThatIsSentAwayFindsItsConsumerGone(t *testing.T) {
	const slow, stuck = releaseTime / 2, time.Hour
	for name, c := range map[string]struct {
		declare       protocol.QueueDeclare
		consume       protocol.BasicConsume
		answers, told time.Duration
	}{
		"an exclusive consumer":      {consume: protocol.BasicConsume{Exclusive: true}, answers: slow, told: slow},
		"an auto-delete queue":       {declare: protocol.QueueDeclare{AutoDelete: true}, answers: slow, told: slow},
		"the same without acks":      {declare: protocol.QueueDeclare{AutoDelete: true}, consume: protocol.BasicConsume{NoAck: true}, answers: slow, told: slow},
		"a group that is stuck":      {declare: protocol.QueueDeclare{AutoDelete: true}, answers: stuck, told: releaseTime},
		"a consumer in nobody's way": {answers: slow},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				c.declare.Queue, c.declare.Durable, c.consume.Queue = "q", true, "q"
				p.send(1, &c.declare, &c.consume)
				want[*protocol.QueueDeclareOk](p)
				want[*protocol.BasicConsumeOk](p)
				n.hold()
				defer n.lift()
				defer time.AfterFunc(c.answers, n.lift).Stop()
				began := time.Now()
				n.env.Registry.CloseAll(protocol.Errorf(protocol.CodeConnectionForced, "drained"))
				if m := want[*protocol.ConnectionClose](p); m.ReplyCode != protocol.CodeConnectionForced || time.Since(began) != c.told {
					t.Errorf("closed with %d after %v, want 320 after %v", m.ReplyCode, time.Since(began), c.told)
				}
				p.send(0, &protocol.ConnectionCloseOk{})
				n.lift()
				p.wantEnd()
			})
		})
	}
}

// TestAStopSkipsNoAnswer: a client that sends requests without waiting matches the answers to them by their order.
func TestAStopSkipsNoAnswer(t *testing.T) {
	for _, request := range []protocol.Method{
		&protocol.BasicConsume{Queue: "q", NoAck: true}, &protocol.BasicConsume{Queue: "q"},
		&protocol.BasicGet{Queue: "q", NoAck: true}, &protocol.BasicGet{Queue: "q"},
		&protocol.QueuePurge{Queue: "q"}, &protocol.QueueDelete{Queue: "q"}, &protocol.BasicRecover{Requeue: true},
	} {
		for _, late := range []bool{true, false} { // the request comes while the stop waits for another connection's consumer
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p, other := n.pipe(0), n.pipe(0)
				p.fill("q", 0)
				other.fill("other", 0)
				other.send(1, &protocol.BasicConsume{Queue: "other", NoAck: late})
				want[*protocol.BasicConsumeOk](other)
				n.hold()
				stop := func() { go n.env.Registry.Close(protocol.Errorf(protocol.CodeConnectionForced, "shutdown")) }
				send := func() { p.send(1, request, &protocol.BasicQos{}) }
				steps := []func(){send, stop, n.lift}
				if late {
					steps = []func(){stop, send, n.lift}
				}
				for _, step := range steps {
					step()
					synctest.Wait()
				}
				f, _ := p.frame()
				if first, _ := protocol.SplitMethod(f.Payload); first == protocol.BasicQosOkID {
					t.Errorf("%T%+v is not answered, but the request behind it is", request, request)
				}
			})
		}
	}
}
