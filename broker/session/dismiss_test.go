package session

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// forbid takes from all connections the right to read.
func forbid(n *node) {
	n.env.Registry.Each(func(s *Session) {
		s.writer.box.order(func(w *writer) { w.cancelForbidden(func(string) bool { return false }) })
	})
}

// TestAConsumerThatTheBrokerCancelsWithoutALeader leaves its queue when there is one. Else it would be given messages that nobody gets.
func TestAConsumerThatTheBrokerCancelsWithoutALeader(t *testing.T) {
	for name, c := range map[string]struct {
		noAck  bool
		cancel func(*node)
		left   int // in the queue, beside the last message
	}{
		"it may read no more":     {false, forbid, 0},
		"the same with no-ack":    {true, forbid, 0},
		"a message without a key": {false, func(n *node) { n.put("q", 1, foreignKey{}) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.send(1, &protocol.QueueDeclare{Queue: "q"}, &protocol.BasicConsume{Queue: "q", NoAck: c.noAck})
				want[*protocol.QueueDeclareOk](p)
				want[*protocol.BasicConsumeOk](p)
				go p.deliveries(new(atomic.Int64))
				n.refuses.Store(true)
				c.cancel(n)
				time.Sleep(time.Minute)
				n.refuses.Store(false)
				time.Sleep(time.Minute)
				n.put("q", 2, nil)
				if ready := n.ready("q"); ready != c.left+1 {
					t.Errorf("%d of %d messages are ready", ready, c.left+1)
				}
			})
		})
	}
}

// TestAConsumerThatIsForbiddenAsItBegins is refused, or cancelled behind its consume-ok. It must not be attached without anybody to deliver to.
func TestAConsumerThatIsForbiddenAsItBegins(t *testing.T) {
	for _, noAck := range []bool{false, true} {
		for _, asksAgain := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0, field("capabilities", protocol.Table{field("consumer_cancel_notify", true)}))
				if asksAgain {
					n.deaf = time.Second
				}
				p.fill("q", 0)
				n.hold()
				p.send(1, &protocol.BasicConsume{Queue: "q", NoAck: noAck})
				synctest.Wait()
				forbid(n)
				synctest.Wait()
				n.lift()
				if !asksAgain {
					want[*protocol.BasicConsumeOk](p)
					want[*protocol.BasicCancel](p)
				} else if m := want[*protocol.ChannelClose](p); m.ReplyCode != protocol.CodeAccessRefused {
					t.Errorf("%+v", m)
				}
				time.Sleep(time.Minute)
				if n.put("q", 1, nil); n.ready("q") != 1 {
					t.Errorf("no-ack %v, asks again %v: the message is not ready", noAck, asksAgain)
				}
			})
		}
	}
}

// TestANewSecretNeedsAccessToTheVHost, as a login does.
func TestANewSecretNeedsAccessToTheVHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		if _, err := n.editor.DeletePermission(t.Context(), "/", "guest"); err != nil {
			t.Fatal(err)
		}
		p.send(0, &protocol.ConnectionUpdateSecret{NewSecret: "any"})
		if closed := want[*protocol.ConnectionClose](p); closed.ReplyCode != protocol.CodeNotAllowed {
			t.Error(closed)
		}
	})
}

// TestALateCancellationSparesTheNextChannel with that number. Its client would drop the deliveries to a consumer that has the same tag.
func TestALateCancellationSparesTheNextChannel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0, field("capabilities", protocol.Table{field("consumer_cancel_notify", true)}))
		p.fill("q", 0)
		p.fill("other", 0)
		p.send(1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "worker", NoAck: true})
		want[*protocol.BasicConsumeOk](p)
		n.refuses.Store(true)
		forbid(n)
		synctest.Wait()
		n.refuses.Store(false)
		p.send(1, &protocol.ChannelClose{})
		want[*protocol.ChannelCloseOk](p)
		p.send(1, &protocol.ChannelOpen{}, &protocol.BasicConsume{Queue: "other", ConsumerTag: "worker", NoAck: true})
		want[*protocol.ChannelOpenOk](p)
		want[*protocol.BasicConsumeOk](p)
		time.Sleep(2 * dismissPause)
		n.put("other", 1, nil)
		want[*protocol.BasicDeliver](p)
	})
}

// TestAForbiddenNoAckConsumerEndsBehindItsDeliveries, also if its client cancels it meanwhile. The queue has dropped those messages, and
// the client may use the tag again after cancel-ok.
func TestAForbiddenNoAckConsumerEndsBehindItsDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0, field("capabilities", protocol.Table{field("consumer_cancel_notify", true)}))
		p.fill("q", 0)
		p.fill("other", 0)
		p.send(1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "worker", NoAck: true})
		want[*protocol.BasicConsumeOk](p)
		n.hold()
		forbid(n)
		p.send(1, &protocol.BasicCancel{ConsumerTag: "worker"})
		synctest.Wait()
		n.put("q", 1, nil)
		n.lift()
		want[*protocol.BasicDeliver](p)
		p.frame()
		p.frame()
		want[*protocol.BasicCancelOk](p)
		p.send(1, &protocol.BasicConsume{Queue: "other", ConsumerTag: "worker", NoAck: true})
		want[*protocol.BasicConsumeOk](p)
		n.put("other", 1, nil)
		want[*protocol.BasicDeliver](p)
	})
}
