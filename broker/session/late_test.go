package session

import (
	"bytes"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/protocol"
)

// TestALateAnswerIsNotForTheNextChannel with the same number: it would take a commit-ok for that of its own transaction.
func TestALateAnswerIsNotForTheNextChannel(t *testing.T) {
	for name, request := range map[string]protocol.Method{
		"tx.commit":     &protocol.TxCommit{},
		"basic.consume": &protocol.BasicConsume{Queue: "q"},
		"basic.cancel":  &protocol.BasicCancel{ConsumerTag: "c"},
		"queue.purge":   &protocol.QueuePurge{Queue: "q"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				p := n.pipe(0)
				p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-queue-type", "quorum")},
					&protocol.BasicConsume{Queue: "q", ConsumerTag: "c", Arguments: protocol.AppendField(nil, "x-consumer-timeout", int64(1000))})
				want[*protocol.QueueDeclareOk](p)
				want[*protocol.BasicConsumeOk](p)
				p.flood(1, 1, 0)
				want[*protocol.BasicDeliver](p)
				p.frame() // the header
				n.hold()
				p.send(1, &protocol.TxSelect{}, &protocol.BasicAck{DeliveryTag: 1}, request)
				want[*protocol.TxSelectOk](p)
				want[*protocol.ChannelClose](p) // the consumer was too slow
				p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{})
				want[*protocol.ChannelOpenOk](p)
				n.lift()
				synctest.Wait()
				p.send(1, &protocol.BasicQos{})
				want[*protocol.BasicQosOk](p)
			})
		})
	}
}

// TestALateAnswerDoesNotLetTheNextChannelGoOn, which waits for an answer of its own: what it has sent behind its request would overtake that.
func TestALateAnswerDoesNotLetTheNextChannelGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(0)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.AppendField(nil, "x-queue-type", "quorum")},
			&protocol.BasicConsume{Queue: "q", Arguments: protocol.AppendField(nil, "x-consumer-timeout", int64(1000))})
		want[*protocol.QueueDeclareOk](p)
		want[*protocol.BasicConsumeOk](p)
		p.flood(1, 1, 0)
		want[*protocol.BasicDeliver](p)
		p.frame() // the header
		n.hold()
		p.send(1, &protocol.QueuePurge{Queue: "q"})
		want[*protocol.ChannelClose](p) // the consumer was too slow
		n.deaf = time.Second
		p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{}, &protocol.QueueDeclare{Queue: "new"}, &protocol.BasicConsume{Queue: "new"}, &protocol.BasicQos{})
		want[*protocol.ChannelOpenOk](p)
		want[*protocol.QueueDeclareOk](p)
		synctest.Wait()
		n.lift()
		want[*protocol.BasicConsumeOk](p)
		want[*protocol.BasicQosOk](p)
	})
}

// TestARefusedChannelHasFailedBeforeItGoesOn: the reader may be quick, and would do what the client has sent behind the refused request.
func TestARefusedChannelHasFailedBeforeItGoesOn(t *testing.T) {
	method := func(m protocol.Method) []byte { return protocol.AppendMethodFrame(nil, 1, m) }
	for name, request := range map[string][]byte{
		"tx.commit":     append(publishesTo("q", 1, 1, 0), method(&protocol.TxCommit{})...),
		"basic.consume": method(&protocol.BasicConsume{Queue: "q", Exclusive: true}),
		"basic.get":     method(&protocol.BasicGet{Queue: "single"}),
	} {
		t.Run(name, func(t *testing.T) {
			n := newSilentNode(t)
			p := n.pipe(0)
			full := protocol.Table{field("x-max-length", int32(0)), field("x-overflow", "reject-publish")}
			single := protocol.Table{field("x-queue-type", "quorum"), field("x-single-active-consumer", true)}
			p.send(1, &protocol.QueueDeclare{Queue: "q", Arguments: full.Raw(), NoWait: true},
				&protocol.QueueDeclare{Queue: "single", Durable: true, Arguments: single.Raw(), NoWait: true}, &protocol.BasicConsume{Queue: "q"}, &protocol.TxSelect{})
			want[*protocol.BasicConsumeOk](p)
			want[*protocol.TxSelectOk](p)
			n.hold()
			p.write(request)
			eventually(t, "the request is made", func() bool { return n.waiting.Load() > 0 })
			n.env.Registry.Each(func(s *Session) {
				found := make(chan *channel)
				s.writer.box.order(func(w *writer) { found <- w.channel(1).channel })
				c := <-found
				s.mu.Lock() // no channel is resumed meanwhile
				defer s.mu.Unlock()
				n.lift()
				eventually(t, "the channel fails", c.failed.Load)
			})
			want[*protocol.ChannelClose](p)
		})
	}
}

// TestAChannelIsOpenedAgainRightBehindItsError, as clients do that recover by themselves: close-ok and open come in one write.
func TestAChannelIsOpenedAgainRightBehindItsError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSilentNode(t).pipe(10)
		p.fill("q", 0)
		for range 100 {
			p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true, AutoDelete: true})
			if refusal := want[*protocol.ChannelClose](p); refusal.ReplyCode != protocol.CodePreconditionFailed {
				t.Fatalf("%+v", refusal)
			}
			p.send(1, &protocol.ChannelCloseOk{}, &protocol.ChannelOpen{})
			want[*protocol.ChannelOpenOk](p)
		}
	})
}

// TestAChannelIsOpenedAgainRightBehindItsClose: the old one gets its answers first.
func TestAChannelIsOpenedAgainRightBehindItsClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		p := n.pipe(10)
		n.slow.Store(true)
		p.send(1, &protocol.QueueDeclare{Queue: "q", Durable: true}, &protocol.ChannelClose{}, &protocol.ChannelOpen{}, &protocol.BasicGet{Queue: "q"})
		want[*protocol.QueueDeclareOk](p)
		want[*protocol.ChannelCloseOk](p)
		want[*protocol.ChannelOpenOk](p)
		want[*protocol.BasicGetEmpty](p)
	})
}

// TestAChannelForEachMessageCostsTheSameHoweverManyWait: if each copied the frames behind it, the last would be dropped for taking too long.
func TestAChannelForEachMessageCostsTheSameHoweverManyWait(t *testing.T) {
	one := append(protocol.AppendMethodFrame(nil, 2, &protocol.ChannelOpen{}), publishesTo("q", 2, 1, 10)...)
	one = protocol.AppendMethodFrame(one, 2, &protocol.ChannelClose{})
	cost := func(channels int) uint64 {
		var before, after runtime.MemStats
		synctest.Test(t, func(t *testing.T) {
			p := newSilentNode(t).pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: "q"})
			want[*protocol.QueueDeclareOk](p)
			runtime.ReadMemStats(&before)
			p.writeLater(bytes.Repeat(one, channels))
			for range channels {
				want[*protocol.ChannelOpenOk](p)
				want[*protocol.ChannelCloseOk](p)
			}
			runtime.ReadMemStats(&after)
			p.send(1, &protocol.QueuePurge{Queue: "q"})
			if got := want[*protocol.QueuePurgeOk](p).MessageCount; int(got) != channels {
				t.Errorf("%d messages of %d", got, channels)
			}
		})
		return (after.TotalAlloc - before.TotalAlloc) / uint64(channels)
	}
	if few, many := cost(100), cost(2000); many > 3*few {
		t.Errorf("a channel allocates %d bytes among few, and %d among many", few, many)
	}
}
