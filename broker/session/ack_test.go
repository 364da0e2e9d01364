package session

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

// receiveOwn publishes so many messages to a new queue, and reads their deliveries.
func (p *piped) receiveOwn(prefetch uint16, messages int, body []byte) {
	p.t.Helper()
	p.send(1, &protocol.QueueDeclare{Queue: "q", Exclusive: true}, &protocol.BasicQos{PrefetchCount: prefetch}, &protocol.BasicConsume{Queue: "q"})
	want[*protocol.QueueDeclareOk](p)
	want[*protocol.BasicQosOk](p)
	want[*protocol.BasicConsumeOk](p)
	for range messages {
		p.send(1, &protocol.BasicPublish{RoutingKey: []byte("q")})
		p.write(protocol.AppendContent(nil, 1, nil, body, 131072))
		want[*protocol.BasicDeliver](p)
		p.frame() // the header
		for got := 0; got < len(body); {
			f, _ := p.frame()
			got += len(f.Payload)
		}
	}
}

// TestAcknowledgementsAreDeferredOnlyIfNobodyWaitsForThem.
func TestAcknowledgementsAreDeferredOnlyIfNobodyWaitsForThem(t *testing.T) {
	first, second := &protocol.BasicAck{DeliveryTag: 1}, &protocol.BasicAck{DeliveryTag: 2}
	for name, c := range map[string]struct {
		prefetch uint16
		messages int
		says     []protocol.Method
		deferred bool
	}{
		"no prefetch":               {0, 9, []protocol.Method{first}, true},
		"half the prefetch is left": {10, 5, []protocol.Method{first, second}, true},
		"less is left":              {10, 6, []protocol.Method{first}, false},
		"a prefetch of one":         {1, 1, []protocol.Method{first}, false},
		"a rejection":               {0, 2, []protocol.Method{first, &protocol.BasicReject{DeliveryTag: 2}}, false},
		"a question behind it":      {0, 1, []protocol.Method{first, &protocol.QueueDeclare{Queue: "q", Passive: true}}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.receiveOwn(c.prefetch, c.messages, []byte("x"))
			n.hold()
			for _, m := range c.says {
				p.send(1, m)
				synctest.Wait()
			}
			if n.deferred.Load() != c.deferred {
				t.Errorf("%s: deferred is %v", name, !c.deferred)
			}
		})
	}
}

// TestWhoseAcknowledgementsGoAheadOfTheDisk, and how far: the queue counts on that when it flags messages after a crash.
func TestWhoseAcknowledgementsGoAheadOfTheDisk(t *testing.T) {
	const messages = earlyFrom + 2*queue.EarlyMax + 10
	for name, c := range map[string]struct {
		kind    string
		prepare func(*Env)
		most    int // in a row
	}{
		"a classic queue":    {"classic", func(*Env) {}, queue.EarlyMax},
		"a stream":           {"stream", func(*Env) {}, messages - earlyFrom},
		"a quorum queue":     {"quorum", func(*Env) {}, 0},
		"a cluster":          {"classic", func(e *Env) { e.Replicated = true }, 0},
		"an upgrade pending": {"classic", func(e *Env) { e.Old = func() bool { return true } }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			c.prepare(n.env)
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-queue-type", c.kind)},
				&protocol.BasicQos{PrefetchCount: 1}, &protocol.BasicConsume{Queue: "q"})
			want[*protocol.QueueDeclareOk](p)
			want[*protocol.BasicQosOk](p)
			want[*protocol.BasicConsumeOk](p)
			most, row := 0, 0
			for i := range messages {
				p.send(1, &protocol.BasicPublish{RoutingKey: []byte("q")})
				p.write(protocol.AppendContent(nil, 1, nil, nil, 131072))
				want[*protocol.BasicDeliver](p)
				p.frame() // the header
				p.send(1, &protocol.BasicAck{DeliveryTag: uint64(i + 1)})
				synctest.Wait()
				if row++; !n.early.Load() {
					row = 0
				} else if i < earlyFrom {
					t.Fatalf("%s: acknowledgement %d is early", name, i)
				}
				most = max(most, row)
			}
			if most != c.most {
				t.Errorf("%s: %d in a row are early, want %d", name, most, c.most)
			}
			p.send(1, &protocol.QueueDeclare{Queue: "q", Passive: true})
			want[*protocol.QueueDeclareOk](p)
			if n.early.Load() {
				t.Errorf("%s: a question is answered without a sync", name)
			}
		})
	}
}

// TestCommittedAcksNeverGoAheadOfTheDisk, however busy their consumer is.
func TestCommittedAcksNeverGoAheadOfTheDisk(t *testing.T) {
	for _, kind := range []string{"classic", "stream"} {
		synctest.Test(t, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-queue-type", kind)},
				&protocol.BasicQos{PrefetchCount: 1}, &protocol.BasicConsume{Queue: "q"})
			want[*protocol.QueueDeclareOk](p)
			want[*protocol.BasicQosOk](p)
			want[*protocol.BasicConsumeOk](p)
			for i := range uint64(earlyFrom + 2) {
				if i > 0 {
					p.send(1, &protocol.BasicAck{DeliveryTag: i})
				}
				p.send(1, &protocol.BasicPublish{RoutingKey: []byte("q")})
				p.write(protocol.AppendContent(nil, 1, nil, nil, 131072))
				want[*protocol.BasicDeliver](p)
				p.frame() // the header
			}
			p.send(1, &protocol.TxSelect{}, &protocol.BasicAck{DeliveryTag: earlyFrom + 2}, &protocol.TxCommit{})
			want[*protocol.TxSelectOk](p)
			want[*protocol.TxCommitOk](p)
			if n.early.Load() {
				t.Errorf("%s: a commit is answered without a sync", kind)
			}
		})
	}
}

// TestAcksTakeEffectWhileTheClientReadsSlowly: the writer is blocked all the time. An ack that is an error waits for it, and so do later ones.
func TestAcksTakeEffectWhileTheClientReadsSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 10
		n := newSilentNode(t)
		p := n.pipe(0)
		p.receiveOwn(0, messages, []byte("x"))
		p.send(1, &protocol.BasicPublish{RoutingKey: []byte("q")})
		p.write(protocol.AppendContent(nil, 1, nil, nil, 131072)) // its delivery is not read
		time.Sleep(time.Second)
		n.env.Registry.CancelOrphans() // an order that is not the client's
		for _, step := range []struct {
			tag  uint64
			left int64
		}{{1, messages}, {3, messages - 1}, {3, messages - 1}, {4, messages - 1}} {
			p.send(1, &protocol.BasicAck{DeliveryTag: step.tag})
			synctest.Sleep(time.Second)
			if left := int64(n.countsOf("q").Unacked); left != step.left {
				t.Errorf("after the ack of %d, %d are unacknowledged, want %d", step.tag, left, step.left)
			}
		}
		want[*protocol.BasicDeliver](p)
		p.frame() // the header
		if refusal := want[*protocol.ChannelClose](p); refusal.ReplyCode != protocol.CodePreconditionFailed {
			t.Errorf("%+v", refusal)
		}
	})
}

// TestAWorkerThatIsBehindGoesOn, whatever it does between two acks without waiting for an answer. The writer is blocked all the time.
func TestAWorkerThatIsBehindGoesOn(t *testing.T) {
	publish := func(p *piped, m *protocol.BasicPublish, headers protocol.Table) {
		p.send(1, m)
		p.write(protocol.AppendContent(nil, 1, protocol.AppendWithHeaders(nil, protocol.Properties{0, 0}, headers.Raw()), nil, 131072))
	}
	for name, between := range map[string]func(*piped, uint16){
		"a result with a key": func(p *piped, _ uint16) {
			publish(p, &protocol.BasicPublish{}, protocol.Table{{Key: "x-deduplication-header", Value: "k"}})
		},
		"a result that is returned":      func(p *piped, _ uint16) { publish(p, &protocol.BasicPublish{Mandatory: true}, nil) },
		"a declaration":                  func(p *piped, _ uint16) { p.send(1, &protocol.QueueDeclare{Queue: "r", Durable: true, NoWait: true}) },
		"a question that needs no queue": func(p *piped, _ uint16) { p.send(1, &protocol.ChannelFlow{Active: true}) },
		"a new channel":                  func(p *piped, n uint16) { p.send(1+n, &protocol.ChannelOpen{}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			const messages = 5
			n := newSilentNode(t)
			p := n.pipe(0)
			p.receiveOwn(0, messages, []byte("x"))
			publish(p, &protocol.BasicPublish{RoutingKey: []byte("q")}, nil) // its delivery is not read
			synctest.Wait()
			for tag := range uint16(messages) {
				p.send(1, &protocol.BasicAck{DeliveryTag: uint64(tag + 1)})
				between(p, tag+1)
				time.Sleep(time.Second)
			}
			if left := n.countsOf("q").Unacked; left != 1 {
				t.Errorf("with %s, %d are unacknowledged", name, left)
			}
		})
	}
}

// TestTheLastWordsOfAWorkerThatIsBehind take effect however its connection ends, although they follow a request that the blocked writer
// cannot answer.
func TestTheLastWordsOfAWorkerThatIsBehind(t *testing.T) {
	const messages = 4
	requests := map[string]protocol.Method{
		"a cancel": &protocol.BasicCancel{ConsumerTag: "mine", NoWait: true}, "a get": &protocol.BasicGet{Queue: "empty"},
		"a consume": &protocol.BasicConsume{Queue: "empty", NoWait: true}, "a commit": &protocol.TxCommit{},
	}
	endings := map[string]func(*node, *piped){
		"an exit":          func(_ *node, p *piped) { p.conn.Close() },
		"connection.close": func(_ *node, p *piped) { p.send(0, &protocol.ConnectionClose{ReplyCode: 200}) },
		"a drain": func(n *node, _ *piped) {
			n.env.Registry.CloseAll(protocol.Errorf(protocol.CodeConnectionForced, "drained"))
		},
	}
	for request, m := range requests {
		for ending, end := range endings {
			if ending == "a drain" && request != "a cancel" {
				continue // the broker takes no more requests from a connection that it closes
			}
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.fill("empty", 0)
				p.fill("results", 0)
				p.fill("q", messages)
				if request == "a commit" {
					p.send(1, &protocol.TxSelect{})
					want[*protocol.TxSelectOk](p)
				}
				p.send(1, &protocol.BasicConsume{Queue: "q", ConsumerTag: "mine"})
				want[*protocol.BasicConsumeOk](p)
				want[*protocol.BasicDeliver](p)
				n.pipe(0).floodTo("q", 1, 1, 1<<16) // its delivery is not read
				synctest.Wait()
				p.send(1, m, &protocol.BasicAck{DeliveryTag: 1})
				p.write(publishesTo("results", 1, 1, 0))
				if request == "a commit" {
					p.send(1, m)
				}
				synctest.Wait()
				end(n, p)
				time.Sleep(2 * bufferedTimeout)
				if left, results := n.ready("q"), n.ready("results"); left != messages || results != 1 && ending != "a drain" {
					t.Errorf("after %s and %s, %d of %d messages are left, and there are %d results", request, ending, left, messages+1, results)
				}
			})
		}
	}
}

// TestAnAckIsReadAfterAWriteHasFailed: it may have been in the socket when the client exited. The connection ends all the same.
func TestAnAckIsReadAfterAWriteHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.fill("q", 2)
		p.send(1, &protocol.BasicQos{PrefetchCount: 1}, &protocol.BasicConsume{Queue: "q"})
		want[*protocol.BasicQosOk](p)
		want[*protocol.BasicConsumeOk](p)
		want[*protocol.BasicDeliver](p)
		n.env.Registry.Each(func(s *Session) { _ = s.conn.SetWriteDeadline(longAgo) })
		p.send(1, &protocol.BasicQos{})
		synctest.Wait()
		p.send(1, &protocol.BasicAck{DeliveryTag: 1})
		time.Sleep(bufferedTimeout + time.Second) // this socket can still be read
		if open, left := n.connections(), n.ready("q"); open != 0 || left != 1 {
			t.Errorf("%d connections are open, and %d of 2 messages are left", open, left)
		}
	})
}
