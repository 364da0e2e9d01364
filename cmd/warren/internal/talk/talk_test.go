package talk

import (
	"cmp"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/brokertest"
)

func TestAMalformedURLDoesNotShowItsPassword(t *testing.T) {
	o := &options{url: "amqp://guest:canary%zz@127.0.0.1"}
	if _, err := o.dial(); err == nil || strings.Contains(err.Error(), "canary") {
		t.Errorf("%v", err)
	}
}

// TestWhateverFailsSaysWhyTheChannelEnded, in any order: the next message, and those that were on their way.
func TestWhateverFailsSaysWhyTheChannelEnded(t *testing.T) {
	o := newOptions("send", "")
	o.url = brokertest.Start(t, brokertest.WithConfig(func(c *broker.Config) { c.Session.MaxMessageSize = 100 })).URL()
	s, err := o.dial()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	p, err := s.publisher("q")
	if err := cmp.Or(err, p.send(make([]byte, 200))); err != nil {
		t.Fatal(err)
	}
	unanswered := p.open
	unanswered[0].Wait()
	p.open = nil // as if the next message had looked a moment before the channel ended
	next := p.send([]byte("next"))
	p.open = unanswered
	for what, err := range map[string]error{"the next message": next, "the message on its way": p.wait(0)} {
		if err == nil || !strings.Contains(err.Error(), "406") {
			t.Errorf("%s: %v", what, err)
		}
	}
}
