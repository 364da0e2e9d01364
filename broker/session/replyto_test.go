package session

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestANameForRepliesSaysWhereItIsFrom, but for those that older nodes understand, which do not know their vhost.
func TestANameForRepliesSaysWhereItIsFrom(t *testing.T) {
	p := NewReplies(1 << 40)
	name := p.newName("/")
	if !strings.HasSuffix(name, "==") {
		t.Error(name)
	}
	p.Old = func() bool { return true }
	old := p.newName("/")
	for _, c := range []struct {
		vhost, name string
		ok          bool
	}{
		{"/", name, true}, {"v", name, false}, {"/", old, true}, {"v", old, true}, {"/", name + "=", false}, {"/", name[1:], false},
		{"/", "amq.rabbitmq.reply-to", false}, {"/", "amq.rabbitmq.reply-to.foo", false}, {"/", "", false},
		{"/", "amq.rabbitmq.reply-to.x." + strings.Repeat("*", 24), false}, {"/", "amq.rabbitmq.reply-to.x." + strings.Repeat("a", 24), false},
	} {
		node, ok := replyNode(c.vhost, []byte(c.name))
		if ok != c.ok || ok && node != 1<<40 {
			t.Errorf("%s in %s: node %d, %v", c.name, c.vhost, node, ok)
		}
	}
}

// TestDirectRepliesAreHeldToTheRatesOfPublishing, though they pass no queue.
func TestDirectRepliesAreHeldToTheRatesOfPublishing(t *testing.T) {
	const all, size = 300, 100
	for limit, to := range map[topology.Rate]int{topology.PublishRate: 20, topology.PublishBytesRate: 20 * (size + 2)} {
		t.Run(limit.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				n.limitUser(limit, to)
				asker, server := n.pipe(0), n.pipe(0)
				asker.send(1, &protocol.BasicConsume{Queue: topology.DirectReplyTo, NoAck: true})
				want[*protocol.BasicConsumeOk](asker)
				for name := range n.env.Replies.list {
					server.floodTo(name, 1, all, size)
				}
				got, began := 0, time.Now()
				for range all {
					want[*protocol.BasicDeliver](asker)
					asker.frame()
					asker.frame()
					if time.Since(began) < 10*time.Second {
						got++
					}
				}
				if !near(got, 200) {
					t.Errorf("%d replies in ten seconds", got)
				}
				time.Sleep(time.Second)
			})
		})
	}
}

// TestAHeaderThatComesTwiceUndoesNothing of what else is changed in the properties: the request could not be answered.
func TestAHeaderThatComesTwiceUndoesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSilentNode(t).pipe(0)
		p.fill("q", 0)
		p.send(1, &protocol.BasicConsume{Queue: topology.DirectReplyTo, NoAck: true})
		want[*protocol.BasicConsumeOk](p)
		sent := protocol.PropertyList{
			Present: protocol.FlagHeaders | protocol.FlagReplyTo | protocol.FlagExpiration,
			Headers: protocol.Table{field("h", "1"), field("h", "2")}.Raw(), ReplyTo: topology.DirectReplyTo, Expiration: "+1000",
		}
		p.write(protocol.AppendContent(protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte("q")}), 1, sent.Append(nil), nil, 131072))
		p.send(1, &protocol.BasicGet{Queue: "q"})
		want[*protocol.BasicGetOk](p)
		f, _ := p.frame()
		header, _ := protocol.ParseContentHeader(f.Payload)
		got := protocol.Properties(header.Properties).Decode()
		if !strings.HasPrefix(got.ReplyTo, replyPrefix) || got.Expiration != "1000" || len(got.Headers.Decode()) != 1 {
			t.Errorf("%+v", got)
		}
	})
}

// TestADirectReplyFollowsItsConsumeOk, also when that waits behind an earlier answer.
func TestADirectReplyFollowsItsConsumeOk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		asker, server := n.pipe(0), n.pipe(0)
		server.fill("q", 0)
		server.send(1, &protocol.BasicConsume{Queue: "q", NoAck: true})
		want[*protocol.BasicConsumeOk](server)
		n.slow.Store(true)
		asker.send(1, slowRequest, &protocol.BasicConsume{Queue: topology.DirectReplyTo, NoAck: true})
		sent := protocol.PropertyList{Present: protocol.FlagReplyTo, ReplyTo: topology.DirectReplyTo}
		asker.write(protocol.AppendContent(protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte("q")}), 1, sent.Append(nil), nil, 131072))
		want[*protocol.BasicDeliver](server)
		f, _ := server.frame()
		header, _ := protocol.ParseContentHeader(f.Payload)
		server.floodTo(protocol.Properties(header.Properties).Decode().ReplyTo, 1, 1, 0)
		want[*protocol.ExchangeDeclareOk](asker)
		want[*protocol.BasicConsumeOk](asker)
		want[*protocol.BasicDeliver](asker)
	})
}
