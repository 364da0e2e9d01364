package session

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/broker/stats"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// limitUser limits what guest may do.
func (n *node) limitUser(limit topology.Rate, to int) {
	n.t.Helper()
	if err := n.editor.SetUserLimit(context.Background(), "guest", limit.String(), json.Number(strconv.Itoa(to))); err != nil {
		n.t.Fatal(err)
	}
	n.env.Registry.Follow(topology.Change{Catalog: n.editor.Catalog()})
}

// flood publishes messages as fast as they are taken.
func (p *piped) flood(channel uint16, messages, size int) { p.floodTo("q", channel, messages, size) }

func (p *piped) floodTo(queue string, channel uint16, messages, size int) {
	out := publishesTo(queue, channel, messages, size)
	go func() { _, _ = p.conn.Write(out) }() // the test may end first
}

func publishesTo(queue string, channel uint16, messages, size int) (out []byte) {
	none := (&protocol.PropertyList{}).Append(nil)
	for range messages {
		out = protocol.AppendMethodFrame(out, channel, &protocol.BasicPublish{RoutingKey: []byte(queue)})
		out = protocol.AppendContent(out, channel, none, make([]byte, size), 131072)
	}
	return out
}

// ready counts the messages in a queue.
func (n *node) ready(name string) int { return int(n.countsOf(name).Ready) }

func (n *node) countsOf(name string) (counts queue.Counts) {
	n.t.Helper()
	id := queue.ID(n.editor.Catalog().VHost("/").Queue(name).ID)
	done := make(chan struct{})
	n.Counts(1, id, func(c queue.Counts, _ bool) { counts = c; close(done) })
	<-done
	return counts
}

func near(got, want int) bool { return got*10 >= want*9 && got*10 <= want*11 }

// TestPublishersAreHeldToTheirRate: all connections of a user together, by messages or bytes. Other channels of such a connection
// go on, as do heartbeats, and a limit that is lifted holds nobody any more.
func TestPublishersAreHeldToTheirRate(t *testing.T) {
	const size = 1000
	for limit, to := range map[topology.Rate]int{topology.PublishRate: 100, topology.PublishBytesRate: 100 * size} {
		t.Run(limit.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				n.limitUser(limit, to)
				p, clients := n.pipe(60), []*piped{n.pipe(2), n.pipe(2)} // whose silence is the broker's
				p.send(1, &protocol.QueueDeclare{Queue: "q"})
				want[*protocol.QueueDeclareOk](p)
				p.send(2, &protocol.ChannelOpen{})
				want[*protocol.ChannelOpenOk](p)
				p.flood(1, 50, size)
				for _, p := range clients {
					p.flood(1, 4000, size)
				}
				synctest.Sleep(10 * time.Second)
				if got := n.ready("q"); !near(got, 1000) {
					t.Errorf("%d messages in ten seconds", got)
				}
				asked := time.Now()
				p.send(2, &protocol.QueueDeclare{Queue: "q", Passive: true})
				want[*protocol.QueueDeclareOk](p)
				if waited := time.Since(asked); waited > 0 {
					t.Errorf("another channel has waited for %v", waited)
				}
				n.limitUser(limit, -1)
				synctest.Sleep(2 * time.Second)
				if got := n.ready("q"); got != 8050 {
					t.Errorf("%d messages when the limit was lifted", got)
				}
			})
		})
	}
}

// TestDeclarationsAreHeldToTheirRate, also those that nobody wants answered.
func TestDeclarationsAreHeldToTheirRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitUser(topology.DeclareRate, 10)
		p := n.pipe(0)
		var out []byte
		for i := range 500 {
			out = protocol.AppendMethodFrame(out, 1, &protocol.QueueDeclare{Queue: strconv.Itoa(i), NoWait: true})
		}
		p.writeLater(out)
		synctest.Sleep(10 * time.Second)
		if got := n.editor.Catalog().VHost("/").QueueCount(); !near(got, 100) {
			t.Errorf("%d queues in ten seconds", got)
		}
		n.limitUser(topology.DeclareRate, -1)
		time.Sleep(2 * time.Second)
	})
}

// TestConnectionsWaitForTheirTurn.
func TestConnectionsWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitUser(topology.ConnectionRate, 10)
		began := time.Now()
		for range 25 {
			n.pipe(0)
		}
		if took := time.Since(began); took < 1900*time.Millisecond || took > 2100*time.Millisecond {
			t.Errorf("25 connections took %v", took)
		}
	})
}

// deliveries counts what comes until the consumer is cancelled.
func (p *piped) deliveries(into *atomic.Int64) {
	for f, ok := p.frame(); ok; f, ok = p.frame() {
		if f.Type != protocol.FrameMethod {
			continue
		}
		switch id, _ := protocol.SplitMethod(f.Payload); id {
		case protocol.BasicDeliverID:
			into.Add(1)
		case protocol.BasicCancelOkID:
			return
		}
	}
}

// TestDeliveriesAreHeldToTheirRate, and are whole: what a consumer was not sent goes back when it is cancelled, as if nobody had seen
// it.
func TestDeliveriesAreHeldToTheirRate(t *testing.T) {
	const all, size = 3000, 100
	for limit, to := range map[topology.Rate]int{topology.DeliverRate: 100, topology.DeliverBytesRate: 100 * (size + 2)} {
		for _, noAck := range []bool{false, true} {
			t.Run(fmt.Sprint(limit, noAck), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newSilentNode(t)
					n.limitUser(limit, to)
					p := n.pipe(0)
					p.send(1, &protocol.QueueDeclare{Queue: "q"})
					want[*protocol.QueueDeclareOk](p)
					p.flood(1, all, size)
					synctest.Wait()
					p.send(1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "c", NoAck: noAck})
					want[*protocol.BasicConsumeOk](p)
					var got atomic.Int64
					done := make(chan struct{})
					go func() { defer close(done); p.deliveries(&got) }()
					synctest.Sleep(10 * time.Second)
					if n := int(got.Load()); !near(n, 1000) {
						t.Errorf("%d messages in ten seconds", n)
					}
					p.send(1, &protocol.BasicCancel{ConsumerTag: "c"})
					<-done
					synctest.Wait()
					if sent, ready := int(got.Load()), n.ready("q"); sent+ready != all || !near(sent, 1000) {
						t.Errorf("%d of %d messages were sent, and %d are in the queue", sent, all, ready)
					}
				})
			})
		}
	}
}

// TestQueuesHaveRatesByPolicy: who publishes to one, or consumes from it, is held; other queues are free.
func TestQueuesHaveRatesByPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		policy := topology.PolicyWish{Pattern: "^(q|r)$", Definition: map[string]any{
			"max-publish-rate": json.Number("100"), "max-deliver-rate": json.Number("50"),
		}}
		if _, err := n.editor.PutPolicy(context.Background(), "/", "p", false, policy); err != nil {
			t.Fatal(err)
		}
		publisher, consumer := n.pipe(0), n.pipe(0)
		for _, name := range []string{"q", "free"} {
			publisher.send(1, &protocol.QueueDeclare{Queue: name})
			want[*protocol.QueueDeclareOk](publisher)
		}
		consumer.send(1, &protocol.BasicConsume{Queue: "q", NoAck: true})
		tag := want[*protocol.BasicConsumeOk](consumer).ConsumerTag
		var got atomic.Int64
		done := make(chan struct{})
		go func() { defer close(done); consumer.deliveries(&got) }()
		publisher.flood(1, 3000, 10)
		free := n.pipe(0)
		free.floodTo("free", 1, 3000, 10)
		synctest.Sleep(10 * time.Second)
		if taken, sent := n.taken(), int(got.Load()); !near(taken, 1000) || !near(sent, 500) || n.ready("free") != 3000 {
			t.Errorf("%d were published, %d delivered; %d to the other queue", taken, sent, n.ready("free"))
		}
		if held := n.env.Registry.Rates.Holding(time.Now()); len(held) != 2 || held[0].String() != "max-deliver-rate of queue 'q' in vhost '/'" || time.Since(held[0].Since) < 9*time.Second {
			t.Errorf("%v", held)
		}
		consumer.send(1, &protocol.BasicCancel{ConsumerTag: tag})
		<-done
	})
}

// taken is how many messages were published, but for those to the free queue.
func (n *node) taken() (taken int) {
	n.t.Helper()
	n.env.Registry.Each(func(s *Session) {
		for _, c := range s.Channels() {
			taken += int(c.Counts[stats.Publish])
		}
	})
	return taken - n.ready("free")
}

// limitVHost gives all queues of the vhost a policy, and the user guest a rate of messages.
func (n *node) limitWithPolicy(to int, definition map[string]any) {
	n.t.Helper()
	n.limitUser(topology.PublishRate, to)
	if _, err := n.editor.PutPolicy(context.Background(), "/", "all", false, topology.PolicyWish{Pattern: "", Definition: definition}); err != nil {
		n.t.Fatal(err)
	}
	n.env.Registry.Follow(topology.Change{Catalog: n.editor.Catalog()})
}

// TestWhatIsTooMuchIsRefusedByPolicy: with basic.nack, which costs the client no time. Without confirms nothing is lost.
func TestWhatIsTooMuchIsRefusedByPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitWithPolicy(100, map[string]any{"publish-limit-action": "reject"})
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q"})
		want[*protocol.QueueDeclareOk](p)
		p.send(1, &protocol.ConfirmSelect{})
		want[*protocol.ConfirmSelectOk](p)
		began := time.Now()
		p.flood(1, 500, 10)
		taken, refused := p.confirmed(500)
		if took := time.Since(began); taken != 51 || refused != 449 || took > 10*time.Millisecond { // half a second's worth, and the one that makes it full
			t.Errorf("%d are taken and %d refused, after %v", taken, refused, took)
		}
		time.Sleep(time.Second)
		p.flood(1, 10, 10)
		if taken, refused := p.confirmed(10); taken != 10 {
			t.Errorf("a second later %d are refused", refused)
		}
		other := n.pipe(0)
		other.flood(1, 300, 10)
		synctest.Sleep(10 * time.Second)
		if got := n.ready("q"); got != 51+10+300 {
			t.Errorf("%d messages are in the queue", got)
		}
	})
}

// confirmed waits until so many messages are answered for.
func (p *piped) confirmed(all int) (taken, refused int) {
	p.t.Helper()
	for taken+refused < all {
		f, ok := p.frame()
		if !ok {
			p.t.Fatalf("the connection has ended after %d", taken+refused)
		}
		m, err := protocol.DecodeMethod(f.Payload)
		if err != nil {
			p.t.Fatal(err)
		}
		switch m := m.(type) {
		case *protocol.BasicAck:
			taken += p.settle(m.DeliveryTag, m.Multiple)
		case *protocol.BasicNack:
			refused += p.settle(m.DeliveryTag, m.Multiple)
		}
	}
	return taken, refused
}

// settle counts the messages that one answer is about.
func (p *piped) settle(tag uint64, multiple bool) (messages int) {
	first := tag
	if multiple {
		first = 1
	}
	for ; first <= tag; first++ {
		if !p.settled[first] {
			p.settled[first] = true
			messages++
		}
	}
	return messages
}

// TestAClientIsBlockedByPolicy, told why, and told when it is over.
func TestAClientIsBlockedByPolicy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitWithPolicy(100, map[string]any{"publish-limit-action": "block"})
		p := n.pipe(0, protocol.Field{Key: "capabilities", Value: protocol.Table{{Key: "connection.blocked", Value: true}}})
		p.send(1, &protocol.QueueDeclare{Queue: "q"})
		want[*protocol.QueueDeclareOk](p)
		began := time.Now()
		p.flood(1, 300, 10)
		if said := want[*protocol.ConnectionBlocked](p).Reason; said != "max-publish-rate of user 'guest' (100 a second) is reached" {
			t.Error(said)
		}
		want[*protocol.ConnectionUnblocked](p)
		if took := time.Since(began); took < 2500*time.Millisecond || took > 4*time.Second {
			t.Errorf("unblocked after %v", took)
		}
		if got := n.ready("q"); got != 300 {
			t.Errorf("%d messages are in the queue", got)
		}
	})
}

// TestAClientIsBlockedWhateverTheNameOfItsQueue: the reason, which names it, is a short string.
func TestAClientIsBlockedWhateverTheNameOfItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, name := newSilentNode(t), strings.Repeat("q", 255)
		wish := topology.PolicyWish{Pattern: "", Definition: map[string]any{"max-publish-rate": json.Number("2"), "publish-limit-action": "block"}}
		if _, err := n.editor.PutPolicy(t.Context(), "/", "p", false, wish); err != nil {
			t.Fatal(err)
		}
		p := n.pipe(0, protocol.Field{Key: "capabilities", Value: protocol.Table{{Key: "connection.blocked", Value: true}}})
		p.send(1, &protocol.QueueDeclare{Queue: name})
		want[*protocol.QueueDeclareOk](p)
		one := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte(name)})
		p.writeLater(bytes.Repeat(protocol.AppendContent(one, 1, (&protocol.PropertyList{}).Append(nil), nil, 131072), 5))
		want[*protocol.ConnectionBlocked](p)
		want[*protocol.ConnectionUnblocked](p)
	})
}

// TestAClientIsBlockedUntilThereIsRoom, though it sends nothing meanwhile.
func TestAClientIsBlockedUntilThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitWithPolicy(1000, map[string]any{"publish-limit-action": "block"})
		n.limitUser(topology.StoredMessages, 10)
		n.env.Registry.Rates.Store(map[string]int64{"max-stored-messages of user 'guest'": 10})
		p := n.pipe(0, protocol.Field{Key: "capabilities", Value: protocol.Table{{Key: "connection.blocked", Value: true}}})
		p.send(1, &protocol.QueueDeclare{Queue: "q"})
		want[*protocol.QueueDeclareOk](p)
		p.flood(1, 1, 10)
		want[*protocol.ConnectionBlocked](p)
		began := time.Now()
		time.AfterFunc(time.Minute, func() { n.env.Registry.Rates.Store(map[string]int64{}) })
		want[*protocol.ConnectionUnblocked](p)
		if took := time.Since(began); took < time.Minute {
			t.Errorf("it is told after %v that it may publish", took)
		}
	})
}

// TestWhoLeavesWaitsForNoQuota, and loses nothing.
func TestWhoLeavesWaitsForNoQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitUser(topology.StoredMessages, 10)
		n.env.Registry.Rates.Store(map[string]int64{"max-stored-messages of user 'guest'": 10})
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q"})
		want[*protocol.QueueDeclareOk](p)
		p.flood(1, 20, 10)
		synctest.Sleep(time.Minute)
		if got := n.ready("q"); got != 1 {
			t.Errorf("%d messages are taken beyond the quota", got)
		}
		p.send(0, &protocol.ConnectionClose{})
		want[*protocol.ConnectionCloseOk](p)
		if got := n.ready("q"); got != 20 {
			t.Errorf("%d messages are in the queue", got)
		}
	})
}

// TestADeletedQueueHoldsNobodyBack who has published too much to it.
func TestADeletedQueueHoldsNobodyBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.editor.Listen(n.env.Registry.Follow)
		n.limitWithPolicy(1000, map[string]any{"max-publish-bytes-rate": json.Number("1")})
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q"})
		want[*protocol.QueueDeclareOk](p)
		p.flood(1, 1, 100_000)
		synctest.Wait()
		if err := n.editor.DeleteQueue(context.Background(), "/", "q", 0, nil); err != nil {
			t.Fatal(err)
		}
		asked := time.Now()
		p.send(1, &protocol.QueueDeclare{Queue: "r"})
		want[*protocol.QueueDeclareOk](p)
		if waited := time.Since(asked); waited > time.Second {
			t.Errorf("the channel has waited for %v", waited)
		}
	})
}

// TestAFailedChannelDoesNotRest: the next one with its number is opened at once.
func TestAFailedChannelDoesNotRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		n.limitUser(topology.DeclareRate, 1)
		p := n.pipe(0)
		for range 3 {
			p.send(1, &protocol.QueueDeclare{Queue: "none", Passive: true})
			want[*protocol.ChannelClose](p)
			p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{})
			want[*protocol.ChannelOpenOk](p)
		}
	})
}
