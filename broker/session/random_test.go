package session

import (
	"errors"
	"slices"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestARandomExchangeSendsANumberTheSameWayAgain: another queue, which has later numbers, would confirm a refused message and drop it.
func TestARandomExchangeSendsANumberTheSameWayAgain(t *testing.T) {
	for _, kind := range []string{"x-random", "x-local-random"} {
		t.Run(kind, func(t *testing.T) {
			p := newNumbered(t, newNode(t))
			_, err := p.ch.QueueDeclare("full", true, false, false, false, amqp.Table{"x-max-length": int32(0), "x-overflow": "reject-publish"})
			err = errors.Join(err, p.ch.ExchangeDeclare("x", kind, true, false, false, false, nil),
				p.ch.QueueBind("full", "", "x", false, nil), p.ch.QueueBind(p.name, "", "x", false, nil))
			if err != nil {
				t.Fatal(err)
			}
			var refused []int64
			for n := range int64(200) {
				refused = append(refused, p.sendThrough("x", n+1)...)
			}
			if len(refused) < 50 || len(refused) > 150 {
				t.Errorf("%d of 200 messages went to one of two queues", len(refused))
			}
			// Nodes may hold the bindings in different orders.
			if err := errors.Join(p.ch.QueueUnbind("full", "", "x", nil), p.ch.QueueBind("full", "", "x", false, nil)); err != nil {
				t.Fatal(err)
			}
			if again := p.sendThrough("x", refused...); !slices.Equal(again, refused) {
				t.Errorf("%d of %d refused messages were confirmed", len(refused)-len(again), len(refused))
			}
		})
	}
}
