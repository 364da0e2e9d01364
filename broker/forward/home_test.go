package forward

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/message"
	"github.com/warrenmq/warren/broker/queue"
	"github.com/warrenmq/warren/protocol"
)

func (d *death) applyTo(m *message.Message) {
	_, headers := d.record(m)
	m.Props = appendDeadProperties(nil, m.Props, headers.Raw())
}

// TestTheWayHome after two deaths leads to where the first was, with the key of then.
func TestTheWayHome(t *testing.T) {
	l := protocol.PropertyList{Present: protocol.FlagHeaders | protocol.FlagExpiration, Expiration: "5000", Headers: protocol.Table{{Key: "mine", Value: int32(1)}}.Raw()}
	m := message.Message{Exchange: []byte("shop"), RoutingKey: []byte("orders.new"), Props: l.Append(nil)}
	first := death{queue: "orders", reason: queue.Rejected, exchange: "shop", keys: []string{"orders.new", "copy"}, time: 1}
	first.applyTo(&m)
	m.Exchange, m.RoutingKey, m.Flags = nil, []byte("dead"), message.FlagCounts|message.FlagPersistent
	second := death{queue: "dead", reason: queue.ExpiredTTL, exchange: "", keys: []string{"dead"}, time: 2}
	second.applyTo(&m)
	m.RoutingKey = []byte("deader")
	if h, died := HomeOf(&m); !died || h != (Home{"orders", "shop", "orders.new"}) {
		t.Errorf("%+v %v", h, died)
	}
	Revive(&m)
	headers, _ := protocol.Properties(m.Props).Headers()
	if _, expires := protocol.Properties(m.Props).Expiration(); expires || len(headers.Decode()) != 1 || m.Flags != message.FlagPersistent ||
		string(m.Exchange) != "shop" || string(m.RoutingKey) != "orders.new" {
		t.Errorf("%+v with %v", m, headers.Decode())
	}
	if _, died := HomeOf(&m); died {
		t.Error("what was revived has died")
	}
}

// TestAHomeFitsIntoAMessage: publishers can write these headers too, and a name beyond 255 octets would garble the record.
func TestAHomeFitsIntoAMessage(t *testing.T) {
	longest := strings.Repeat("x", 255)
	for d, fits := range map[*death]bool{
		{queue: "q", exchange: longest, keys: []string{longest}}:       true,
		{queue: "q", exchange: longest + "x", keys: []string{longest}}: false,
		{queue: "q", exchange: longest, keys: []string{longest + "x"}}: false,
	} {
		m := message.Message{Props: (&protocol.PropertyList{}).Append(nil), Body: []byte("body")}
		d.applyTo(&m)
		_, died := HomeOf(&m)
		Revive(&m)
		var read message.Message
		if err := message.Parse(message.Append(nil, &m), &read); died != fits || err != nil || string(read.Body) != "body" {
			t.Errorf("exchange of %d octets, key of %d: has a home: %v; body %q, %v", len(d.exchange), len(d.keys[0]), died, read.Body, err)
		}
	}
}
