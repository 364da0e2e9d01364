package brokertest_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/brokertest"
)

// TestDeadLettersOfATest are looked at, and go home.
func TestDeadLettersOfATest(t *testing.T) {
	b := brokertest.Start(t)
	conn := dial(t, b)
	defer conn.Close()
	ch := channel(t, conn, "orders", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
	channel(t, conn, "dead", nil)
	for _, body := range []string{"a", "b"} {
		publish(t, ch, "orders", body)
	}
	d, ok, err := ch.Get("orders", false)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	if left := b.Messages("orders"); len(left) != 2 || left[0].State != "unacked" || string(left[1].Body) != "b" || left[1].Redelivered {
		t.Errorf("%+v", left)
	}
	if err := d.Reject(false); err != nil {
		t.Fatal(err)
	}
	for len(b.Messages("dead")) == 0 { // it is on its way
	}
	if m := b.Messages("dead")[0]; string(m.Body) != "a" || m.Headers["x-first-death-queue"] != "orders" {
		t.Errorf("%+v", m)
	}
	if n := b.RetryDeadLetters("dead"); n != 1 || len(b.Messages("dead")) != 0 || len(b.Messages("orders")) != 2 {
		t.Errorf("%d went home; %+v, %+v", n, b.Messages("dead"), b.Messages("orders"))
	}
}

// failing is a test that notes why it has failed, and ends there.
type failing struct {
	testing.TB
	why string
}

func (f *failing) Fatalf(format string, values ...any) {
	f.why = fmt.Sprintf(format, values...)
	runtime.Goexit()
}

// TestDeadLettersThatCannotGoHome fail the test that waits for them, and say what they wait for.
func TestDeadLettersThatCannotGoHome(t *testing.T) {
	own := &failing{TB: t}
	b := brokertest.Start(own)
	conn := dial(t, b)
	defer conn.Close()
	ch := channel(t, conn, "orders", amqp.Table{"x-max-length": 1, "x-overflow": "reject-publish", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
	channel(t, conn, "dead", nil)
	publish(t, ch, "orders", "a")
	if d, ok, err := ch.Get("orders", false); err != nil || !ok || d.Reject(false) != nil {
		t.Fatal(ok, err)
	}
	for len(b.Messages("dead")) == 0 { // it is on its way
	}
	publish(t, ch, "orders", "b")
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		b.RetryDeadLetters("dead")
	}()
	if <-ended; !strings.Contains(own.why, `the queue "orders" in vhost "/" takes no more`) {
		t.Errorf("it says %q", own.why)
	}
}

// TestMessagesInACleanup, where the context of a test has ended.
func TestMessagesInACleanup(t *testing.T) {
	b := brokertest.Start(t)
	conn := dial(t, b)
	defer conn.Close()
	ch := channel(t, conn, "orders", nil)
	for range 1500 { // more than a page
		publish(t, ch, "orders", "a")
	}
	t.Cleanup(func() {
		if left := b.Messages("orders"); len(left) != 1500 {
			t.Errorf("%d messages", len(left))
		}
	})
}
