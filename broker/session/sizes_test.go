package session

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// TestMessagesThatAreTooLargeAreRefused, by whichever limit, in its words; others are taken.
func TestMessagesThatAreTooLargeAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newSilentNode(t)
		ctx := context.Background()
		for _, err := range []error{
			n.editor.SetUserLimit(ctx, "guest", "max-message-size", json.Number("100")),
			n.editor.SetVHostLimit(ctx, "/", "max-headers", json.Number("2")),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		policy := topology.PolicyWish{Pattern: "^q$", Definition: map[string]any{"max-message-size": json.Number("50"), "max-headers-size": json.Number("20")}}
		if _, err := n.editor.PutPolicy(ctx, "/", "p", false, policy); err != nil {
			t.Fatal(err)
		}
		header := func(key string) protocol.Field { return protocol.Field{Key: key, Value: "v"} }
		for _, c := range []struct {
			queue   string
			size    int
			headers protocol.Table
			says    string
		}{
			{"free", 100, protocol.Table{header("a"), header("a long name of a header")}, ""},
			{"free", 101, nil, "PRECONDITION_FAILED - message size 101 is larger than max-message-size (100) of user 'guest'"},
			{"free", 0, protocol.Table{header("a"), header("b"), header("c")}, "PRECONDITION_FAILED - number of headers 3 is larger than max-headers (2) of vhost '/'"},
			{"q", 50, protocol.Table{header("a"), header("b")}, ""},
			{"q", 51, nil, "PRECONDITION_FAILED - message size 51 is larger than max-message-size (50) of queue 'q' in vhost '/'"},
			{"q", 1, protocol.Table{header("a long name of a header")}, "PRECONDITION_FAILED - size of headers 30 is larger than max-headers-size (20) of queue 'q' in vhost '/'"},
		} {
			p := n.pipe(0)
			p.send(1, &protocol.QueueDeclare{Queue: c.queue})
			before := want[*protocol.QueueDeclareOk](p).MessageCount
			out := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{RoutingKey: []byte(c.queue)})
			props := (&protocol.PropertyList{Present: protocol.FlagHeaders, Headers: c.headers.Raw()}).Append(nil)
			p.write(protocol.AppendContent(out, 1, props, make([]byte, c.size), 131072))
			if c.says != "" {
				if said := want[*protocol.ChannelClose](p); said.ReplyText != c.says || said.ReplyCode != protocol.CodePreconditionFailed {
					t.Errorf("%d %s", said.ReplyCode, said.ReplyText)
				}
				continue
			}
			p.send(1, &protocol.QueueDeclare{Queue: c.queue})
			if after := want[*protocol.QueueDeclareOk](p).MessageCount; after != before+1 {
				t.Errorf("%s: %d messages, after %d", c.queue, after, before)
			}
		}
	})
}

// TestAQueueHasItsLimitsBehindAnExchangeThatHoldsMessages.
func TestAQueueHasItsLimitsBehindAnExchangeThatHoldsMessages(t *testing.T) {
	for kind, arguments := range map[string]protocol.Table{
		"x-delayed-message":       {{Key: "x-delayed-type", Value: "direct"}},
		"x-message-deduplication": {{Key: "x-cache-size", Value: int32(10)}},
	} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newSilentNode(t)
				n.limitQueue("max-message-size", 50)
				p := n.pipe(0)
				p.send(1, &protocol.QueueDeclare{Queue: "q", NoWait: true}, &protocol.ExchangeDeclare{Exchange: "x", Type: kind, Arguments: arguments.Raw(), NoWait: true},
					&protocol.QueueBind{Queue: "q", Exchange: "x", RoutingKey: "k"})
				want[*protocol.QueueBindOk](p)
				headers := protocol.Table{{Key: "x-delay", Value: int32(1000)}}
				props := (&protocol.PropertyList{Present: protocol.FlagHeaders, Headers: headers.Raw()}).Append(nil)
				publish := func(size int) {
					out := protocol.AppendMethodFrame(nil, 1, &protocol.BasicPublish{Exchange: []byte("x"), RoutingKey: []byte("k")})
					p.write(protocol.AppendMethodFrame(protocol.AppendContent(out, 1, props, make([]byte, size), 131072), 1, &protocol.BasicQos{}))
				}
				publish(50)
				want[*protocol.BasicQosOk](p)
				publish(51)
				if said := want[*protocol.ChannelClose](p); !strings.Contains(said.ReplyText, "max-message-size (50) of queue 'q'") {
					t.Error(said.ReplyText)
				}
			})
		})
	}
}
