package perf

import (
	"io"
	"maps"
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

func TestMessagesAreRoutedAsInPerfTest(t *testing.T) {
	b := brokertest.Start(t)
	for _, step := range []struct {
		args string
		a, b int // messages in these queues afterwards
	}{
		{"-u a,b -y 0 -C 2", 2, 2},
		{"-p -u a -k key -y 0 -C 1", 3, 2},
		{"-p -k key -y 0 -C 1", 4, 2},
		{"-p -u b -y 0 -C 1", 4, 3},
		{"-p -u b -e amq.direct -y 0 -C 1", 4, 3},
		{"-p -u a,b -x 0 -D 7 -z 10", 0, 0},
	} {
		if err := runLoad(t, b, step.args+" -c 1"); err != nil {
			t.Fatalf("%s: %v", step.args, err)
		}
		if inA, inB := len(b.Messages("a")), len(b.Messages("b")); inA != step.a || inB != step.b {
			t.Fatalf("%s leaves %d and %d messages", step.args, inA, inB)
		}
	}
	if _, err := parse([]string{"-u", "a,"}); err == nil {
		t.Error("an empty name is accepted")
	}
}

func TestHeadersAreNumbersAndBooleansAsInPerfTest(t *testing.T) {
	b := brokertest.Start(t)
	if err := runLoad(t, b, "-u q -y 0 -C 1 -c 1 -mp n=5,b=true,s=text,messageId=7"); err != nil {
		t.Fatal(err)
	}
	if got := b.Messages("q")[0].Headers; !maps.Equal(got, map[string]any{"n": 5.0, "b": true, "s": "text"}) {
		t.Errorf("%#v", got)
	}
}
