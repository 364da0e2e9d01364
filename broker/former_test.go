package broker_test

import (
	"testing"

	"github.com/warrenmq/warren/broker"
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
