package broker_test

import (
	"context"
	"testing"

	"github.com/warrenmq/warren/protocol"
)

// TestADirectReplyStaysInItsVHost: for another one the name is that of no queue, however the reply is sent. It is of the class "Direct
// reply-to forging".
func TestADirectReplyStaysInItsVHost(t *testing.T) {
	b := start(t)
	if _, err := b.Editor().PutVHost(context.Background(), "v", nil); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Editor().PutPermission(context.Background(), "v", "guest", ".*", ".*", ".*"); err != nil {
		t.Fatal(err)
	}
	const pseudo = "amq.rabbitmq.reply-to"
	asker := connect(t, b)
	asker.channel(1)
	asker.queue(1, protocol.QueueDeclare{Queue: "requests"})
	asker.consume(1, protocol.BasicConsume{Queue: pseudo, NoAck: true})
	asker.publish(1, message{key: "requests", properties: protocol.PropertyList{Present: protocol.FlagReplyTo, ReplyTo: pseudo}})
	asker.send(1, &protocol.BasicGet{Queue: "requests", NoAck: true})
	expect[*protocol.BasicGetOk](asker, 1)
	properties, _ := asker.content(1)
	to, _ := properties.ReplyTo()
	name := string(to)
	for _, vhost := range []string{"v", "/"} {
		how := guest
		how.vhost = vhost
		c := connectAs(t, b, how)
		c.channel(1)
		c.send(1, &protocol.QueueDeclare{Queue: name, Passive: true})
		if vhost == "/" {
			expect[*protocol.QueueDeclareOk](c, 1)
		} else {
			c.wantClose(1, protocol.CodeNotFound, "NOT_FOUND - no queue '"+name+"' in vhost 'v'")
			c.channel(1)
		}
		c.publish(1, message{key: name, mandatory: true, body: "plain, " + vhost})
		if vhost == "v" {
			expect[*protocol.BasicReturn](c, 1)
			c.content(1)
		}
		named := protocol.Table{{Key: "CC", Value: protocol.Array{name}}}.Raw()
		c.publish(1, message{key: "nobody", properties: protocol.PropertyList{Present: protocol.FlagHeaders, Headers: named}, body: "copied, " + vhost})
		c.transacting(2)
		c.publish(2, message{key: name, body: "committed, " + vhost})
		c.commit(2)
		c.channel(3)
		q := c.queue(3, protocol.QueueDeclare{Exclusive: true, Arguments: protocol.Table{
			{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: name}, {Key: "x-max-length", Value: int32(0)},
		}.Raw()}).Queue
		c.publish(3, message{key: q, body: "dead, " + vhost})
		c.quiet(3)
	}
	for _, want := range []struct{ body, key string }{{"plain, /", name}, {"copied, /", "nobody"}, {"committed, /", name}, {"dead, /", name}} {
		if d, got := asker.delivery(1); got != want.body || string(d.RoutingKey) != want.key {
			t.Errorf("got %q, want %q", got, want.body)
		}
	}
}
