package broker_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/auth"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/meta"
)

// unfinalised keeps a broker in the format of the first release, in which an exchange may go with its node too.
type unfinalised struct{ format.Done }

func (unfinalised) Format() format.Version { return format.V2 }

// TestANodeThatIsBackBeforeItsLeaseEnds: what went with its life before is gone, though the metadata still have it. So it can be declared anew, as
// something else, and what lasts is there.
func TestANodeThatIsBackBeforeItsLeaseEnds(t *testing.T) {
	store := meta.NewMemory(nil, 0)
	same := func(c *broker.Config) { c.Meta, c.Upgrade, c.Encryption = store, unfinalised{}, broker.Encryption{} }
	b := start(t, same)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "goes"})
	c.queue(1, protocol.QueueDeclare{Queue: "lasts", Durable: true})
	c.bind(1, "amq.fanout", "goes", "lasts")
	late := protocol.Table{{Key: "x-delayed-type", Value: "fanout"}}.Raw()
	c.send(1, &protocol.ExchangeDeclare{Exchange: "delays", Type: "x-delayed-message", Arguments: late})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	c = connect(t, start(t, same))
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "goes", AutoDelete: true})
	c.send(1, &protocol.ExchangeDeclare{Exchange: "delays", Type: "fanout"})
	expect[*protocol.ExchangeDeclareOk](c, 1)
	c.send(1, &protocol.QueueDeclare{Queue: "lasts", Passive: true})
	expect[*protocol.QueueDeclareOk](c, 1)
	c.confirming(2)
	c.publish(2, message{exchange: "amq.fanout", body: "m"})
	c.confirms(2, 1, 1)
	for queue, want := range map[string]uint32{"goes": 0, "lasts": 1} {
		if ready, _ := c.count(1, queue); ready != want {
			t.Errorf("%s has %d messages, not %d", queue, ready, want)
		}
	}
}

// TestWhoDeclaresAQueueOfAnEarlierLifeGetsANewOne, also if the node could not delete it when it started.
func TestWhoDeclaresAQueueOfAnEarlierLifeGetsANewOne(t *testing.T) {
	e := &ended{store: &awayStore{Memory: meta.NewMemory(nil, 0)}, declare: protocol.QueueDeclare{Queue: "q", AutoDelete: true}}
	live := func() {
		quiet := zerolog.Nop()
		e.Broker = start(t, func(c *broker.Config) { c.Meta, c.Logger, c.Encryption = e.store, &quiet, broker.Encryption{} })
	}
	live()
	old, err := e.Editor().DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "q", AutoDelete: true}, auth.System, nil)
	if err = errors.Join(err, e.Close()); err != nil {
		t.Fatal(err)
	}
	e.store.away.Store(true)
	live()
	e.client = connect(t, e.Broker)
	e.client.channel(1)
	e.client.send(1, &e.declare)
	e.store.away.Store(false)
	expect[*protocol.QueueDeclareOk](e.client, 1)
	if q := e.Editor().Catalog().VHost("/").Queue("q"); q == nil || q.ID == old.ID {
		t.Error("the answer is about the queue that has ended")
	}
}

// overtakenStore is metadata that another node changes just before this one first does.
type overtakenStore struct {
	*meta.Memory
	overtake func()
}

// Commit implements meta.Store.
func (s *overtakenStore) Commit(ctx context.Context, t meta.Txn, durable func(error)) (int64, error) {
	s.overtake()
	return s.Memory.Commit(ctx, t, durable)
}

// TestAStartingNodeSparesAnExchangeThatWasDeclaredAgain on another node, once its own had gone with its lease.
func TestAStartingNodeSparesAnExchangeThatWasDeclaredAgain(t *testing.T) {
	store := &overtakenStore{Memory: meta.NewMemory(nil, 0), overtake: func() {}}
	same := func(c *broker.Config) { c.Meta, c.Upgrade, c.Encryption = store, unfinalised{}, broker.Encryption{} }
	b := start(t, same)
	late := protocol.Table{{Key: "x-delayed-type", Value: "fanout"}}.Raw()
	x := topology.ExchangeDeclaration{VHost: "/", Name: "delays", Type: "x-delayed-message", Arguments: late}
	if err := errors.Join(b.Editor().DeclareExchange(t.Context(), x, auth.System, nil), b.Close()); err != nil {
		t.Fatal(err)
	}
	other, err := topology.Open(t.Context(), store.Memory, topology.Options{Node: 2, Place: func(*topology.Catalog, *topology.Queue) uint64 { return 1 }})
	if err != nil {
		t.Fatal(err)
	}
	store.overtake = sync.OnceFunc(func() {
		err = errors.Join(other.DeleteExchange(t.Context(), "/", x.Name, false, auth.System, nil), other.DeclareExchange(t.Context(), x, auth.System, nil))
	})
	if start(t, same).Editor().Catalog().VHost("/").Exchange(x.Name) == nil || err != nil {
		t.Errorf("the new exchange is gone: %v", err)
	}
}
