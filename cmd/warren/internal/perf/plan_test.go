package perf

import (
	"io"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/brokertest"
)

// runLoad runs warren perf against a broker.
func runLoad(t *testing.T, b *brokertest.Broker, args string) error {
	t.Helper()
	o, err := parse(strings.Fields(args + " -h " + b.URL()))
	if err != nil {
		return err
	}
	return o.run(t.Context(), io.Discard)
}

func TestANewExchangeIsDurable(t *testing.T) {
	b := brokertest.Start(t)
	err := (&test{options: &options{uris: []string{b.URL()}}}).administer(func(ch *amqp.Channel) error {
		if err := ch.ExchangeDeclare("transient", "direct", false, false, false, false, nil); err != nil {
			return err
		}
		for args, works := range map[string]bool{"-e new": true, "-e transient": true, "-e transient -t topic": false} {
			if err := runLoad(t, b, args+" -C 1"); (err == nil) != works {
				t.Errorf("%s: %v", args, err)
			}
		}
		return ch.ExchangeDeclare("new", "direct", true, false, false, false, nil)
	})
	if err != nil {
		t.Error(err)
	}
}
