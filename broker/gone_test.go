package broker_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// awayStore is metadata that takes no changes at times.
type awayStore struct {
	*meta.Memory
	away atomic.Bool
}

// Commit implements meta.Store.
func (s *awayStore) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	if s.away.Load() {
		return 0, meta.ErrUnavailable
	}
	return s.Memory.Commit(ctx, t, durable)
}

// TestAnAutoDeleteQueueGoesThoughTheMetadataIsAway: its last consumer leaves while nothing can be deleted, and messages still
// come. It goes as soon as it can, unless somebody consumes from it again.
func TestAnAutoDeleteQueueGoesThoughTheMetadataIsAway(t *testing.T) {
	store := &awayStore{Memory: meta.NewMemory(nil, 0)}
	var errorLines atomic.Int64
	b := start(t, func(c *broker.Config) { c.Meta, c.Logger = store, countErrors(&errorLines) })
	cl := connect(t, b)
	cl.channel(1)
	for _, name := range []string{"left", "consumed again"} {
		cl.queue(1, protocol.QueueDeclare{Queue: name, AutoDelete: true})
		cl.send(1, &protocol.BasicConsume{Queue: name, ConsumerTag: name})
		expect[*protocol.BasicConsumeOk](cl, 1)
	}
	store.away.Store(true)
	for _, name := range []string{"left", "consumed again"} {
		cl.send(1, &protocol.BasicCancel{ConsumerTag: name})
		expect[*protocol.BasicCancelOk](cl, 1)
		cl.publish(1, message{key: name, body: "m"})
	}
	cl.channel(2)
	eventually(t, "a message has brought it back", func() bool { ready, _ := cl.count(2, "consumed again"); return ready == 1 })
	cl.send(1, &protocol.BasicConsume{Queue: "consumed again", ConsumerTag: "again"})
	expect[*protocol.BasicConsumeOk](cl, 1)
	expect[*protocol.BasicDeliver](cl, 1)
	store.away.Store(false)
	other := connect(t, b)
	there := func(name string) bool {
		other.channel(1)
		other.send(1, &protocol.QueueDeclare{Queue: name, Passive: true})
		_, m, err := other.method()
		if err != nil {
			t.Fatal(err)
		}
		if _, is := m.(*protocol.ChannelClose); is {
			other.send(1, &protocol.ChannelCloseOk{})
			return false
		}
		other.send(1, &protocol.ChannelClose{})
		expect[*protocol.ChannelCloseOk](other, 1)
		return true
	}
	eventually(t, "the queue is gone", func() bool { return !there("left") })
	if !there("consumed again") {
		t.Error("a queue that is consumed from is gone")
	}
	if n := errorLines.Load(); n != 1 {
		t.Errorf("one outage is %d errors in the log", n)
	}
}

// ended is a broker whose metadata still have a queue that has ended, and take no changes.
type ended struct {
	*broker.Broker
	store   *awayStore
	client  *client // with channels 1 and 2, both confirming
	declare protocol.QueueDeclare
	id      uint64
}

// newEnded lets a queue lose its last consumer, or else expire.
func newEnded(t *testing.T, autoDelete bool) *ended {
	e, now := &ended{store: &awayStore{Memory: meta.NewMemory(nil, 0)}}, &atomic.Int64{}
	now.Store(1_800_000_000_000)
	e.Broker = start(t, func(c *broker.Config) {
		quiet := zerolog.Nop()
		c.Meta, c.Logger, c.Clock = e.store, &quiet, now.Load
		c.Management = []listen.Spec{{Address: "127.0.0.1:0"}}
	})
	c := connect(t, e.Broker)
	c.confirming(1)
	c.confirming(2)
	e.client, e.declare = c, protocol.QueueDeclare{Queue: "q", AutoDelete: autoDelete}
	if !autoDelete {
		e.declare.Arguments = protocol.Table{{Key: "x-expires", Value: int32(60_000)}}.Raw()
	}
	c.queue(1, e.declare)
	e.id = e.Editor().Catalog().VHost("/").Queue("q").ID
	tag := c.consume(1, protocol.BasicConsume{Queue: "q"})
	e.store.away.Store(true)
	c.send(1, &protocol.BasicCancel{ConsumerTag: tag})
	expect[*protocol.BasicCancelOk](c, 1)
	advance(t, e.Broker, now, 60_001)
	if err := e.AwaitApplied(t.Context()); err != nil {
		t.Fatal(err)
	}
	return e
}

// recover lets the metadata take changes, once the broker has read what the client has sent, and waits until the queue has left them.
func (e *ended) recover(t *testing.T) {
	e.client.send(2, &protocol.BasicQos{})
	expect[*protocol.BasicQosOk](e.client, 2)
	e.store.away.Store(false)
	eventually(t, "the queue that has ended is removed", func() bool { return e.Editor().Catalog().QueueByID(e.id) == nil })
}

// TestWhoDeclaresAQueueThatHasEndedGetsANewOne, which keeps what is published behind the declaration.
func TestWhoDeclaresAQueueThatHasEndedGetsANewOne(t *testing.T) {
	for name, how := range map[string]struct{ autoDelete, broughtBack, noWait bool }{
		"expired":               {},
		"expired, no-wait":      {noWait: true},
		"unused":                {autoDelete: true},
		"unused, and came back": {autoDelete: true, broughtBack: true},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEnded(t, how.autoDelete)
			c := e.client
			if how.broughtBack {
				c.publish(2, message{key: "q", body: "before"})
				expect[*protocol.BasicAck](c, 2)
			}
			e.declare.NoWait = how.noWait
			c.send(1, &e.declare)
			c.publish(1, message{key: "q", body: "behind"})
			e.recover(t)
			if !how.noWait {
				expect[*protocol.QueueDeclareOk](c, 1)
			}
			expect[*protocol.BasicAck](c, 1)
			if _, body, _ := c.get(1, "q", true); body != "behind" {
				t.Errorf("the queue has %q", body)
			}
		})
	}
}

// TestWhoAsksForAQueueThatHasExpiredIsToldSo, and not that it is there for another while.
func TestWhoAsksForAQueueThatHasExpiredIsToldSo(t *testing.T) {
	e := newEnded(t, false)
	e.client.send(1, &protocol.QueueDeclare{Queue: "q", Passive: true})
	e.recover(t)
	e.client.wantClose(1, protocol.CodeNotFound, "NOT_FOUND - no queue 'q' in vhost '/'")
}

// TestWhoPutsAQueueThatHasEndedGetsANewOne, as who declares it. Its removal is tried again a second after it has failed.
func TestWhoPutsAQueueThatHasEndedGetsANewOne(t *testing.T) {
	for body, autoDelete := range map[string]bool{`{"auto_delete":true}`: true, `{"arguments":{"x-expires":60000}}`: false} {
		e := newEnded(t, autoDelete)
		e.store.away.Store(false)
		(&payer{t: t, Broker: e.Broker}).call("guest", "PUT", "/queues/%2F/q", body)
		if q := e.Editor().Catalog().VHost("/").Queue("q"); q == nil || q.ID == e.id {
			t.Errorf("%s: the answer is about the queue that has ended", body)
		}
	}
}

// TestAnExpiredQueueThatIsUsedAndDeclaredAgainStays, also if its consumer leaves between two attempts to remove it.
func TestAnExpiredQueueThatIsUsedAndDeclaredAgainStays(t *testing.T) {
	e := newEnded(t, false)
	c := e.client
	e.revive(t)
	tag := c.consume(2, protocol.BasicConsume{Queue: "q"})
	c.queue(1, e.declare)
	c.send(2, &protocol.BasicCancel{ConsumerTag: tag})
	expect[*protocol.BasicCancelOk](c, 2)
	e.keepsAMessage(t)
}

// TestAnExpiredQueueThatANewLeaderServesStays, though the earlier leader's node has yet to remove it.
func TestAnExpiredQueueThatANewLeaderServesStays(t *testing.T) {
	e := newEnded(t, false)
	e.revive(t)
	e.ForgetRemoval(e.id)
	e.client.queue(1, e.declare)
	e.keepsAMessage(t)
}

// revive brings the queue back with a message, and takes that out.
func (e *ended) revive(t *testing.T) {
	eventually(t, "the first removal has failed", e.RemovesLate)
	e.client.publish(2, message{key: "q"})
	expect[*protocol.BasicAck](e.client, 2)
	e.client.get(2, "q", true)
}

// keepsAMessage checks that a confirmed message is still there when the metadata take changes again.
func (e *ended) keepsAMessage(t *testing.T) {
	e.client.publish(1, message{key: "q", body: "confirmed"})
	expect[*protocol.BasicAck](e.client, 1)
	e.store.away.Store(false)
	eventually(t, "no removal is pending", func() bool { return !e.RemovesLate() })
	if _, body, _ := e.client.get(1, "q", true); body != "confirmed" {
		t.Errorf("the queue has %q", body)
	}
}

// TestAnExpiredQueueThatIsUsedAndPutAgainStays, as one that is declared again.
func TestAnExpiredQueueThatIsUsedAndPutAgainStays(t *testing.T) {
	e := newEnded(t, false)
	e.revive(t)
	tag := e.client.consume(2, protocol.BasicConsume{Queue: "q"})
	(&payer{t: t, Broker: e.Broker}).call("guest", "PUT", "/queues/%2F/q", `{"arguments":{"x-expires":60000}}`)
	e.client.send(2, &protocol.BasicCancel{ConsumerTag: tag})
	expect[*protocol.BasicCancelOk](e.client, 2)
	e.keepsAMessage(t)
}

// TestAStopDoesNotLogEachQueueThatItCannotRemove: there may be thousands, and it tries none of them again.
func TestAStopDoesNotLogEachQueueThatItCannotRemove(t *testing.T) {
	store := &awayStore{Memory: meta.NewMemory(nil, 0)}
	var errorLines atomic.Int64
	b := start(t, func(c *broker.Config) { c.Meta, c.Logger = store, countErrors(&errorLines) })
	cl := connect(t, b)
	cl.channel(1)
	for _, name := range []string{"a", "b", "c"} {
		cl.queue(1, protocol.QueueDeclare{Queue: name, AutoDelete: true})
		cl.send(1, &protocol.BasicConsume{Queue: name, ConsumerTag: name})
		expect[*protocol.BasicConsumeOk](cl, 1)
	}
	store.away.Store(true)
	closed := make(chan error, 1)
	go func() { closed <- b.Close() }()
	expect[*protocol.ConnectionClose](cl, 0)
	cl.send(0, &protocol.ConnectionCloseOk{})
	if err := <-closed; err != nil || errorLines.Load() > 0 {
		t.Errorf("%v; %d errors are logged", err, errorLines.Load())
	}
}

// countErrors returns a logger that counts its lines of level error.
func countErrors(lines *atomic.Int64) *zerolog.Logger {
	logger := zerolog.New(io.Discard).Level(zerolog.ErrorLevel).Hook(zerolog.HookFunc(func(*zerolog.Event, zerolog.Level, string) { lines.Add(1) }))
	return &logger
}
