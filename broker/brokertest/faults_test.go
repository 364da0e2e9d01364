package brokertest_test

import (
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/brokertest"
)

func TestAConnectionThatItsClientHasClosedIsNotCounted(t *testing.T) {
	b := brokertest.Start(t)
	for range 200 {
		if err := dial(t, b).Close(); err != nil {
			t.Fatal(err)
		}
		if open, dropped := b.Connections(), b.DropConnections(); open != 0 || dropped != 0 {
			t.Fatalf("%d are open, and %d were dropped", open, dropped)
		}
	}
}

func TestLiftingADelayReleasesAWaitingWrite(t *testing.T) {
	b := brokertest.Start(t)
	ch := channel(t, dial(t, b), "q", nil)
	defer b.DropConnections()
	b.Delay(time.Hour)
	confirm, err := ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-confirm.Done():
		t.Fatal("the confirm was not delayed")
	case <-time.After(50 * time.Millisecond):
	}
	b.Delay(0)
	select {
	case <-confirm.Done():
		if !confirm.Acked() {
			t.Error("the client has given up")
		}
	case <-time.After(patience):
		t.Error("the confirm is still delayed")
	}
}

func TestLookingIntoAClosedBrokerFailsTheTest(t *testing.T) {
	own, ended := &failing{TB: t}, make(chan struct{})
	b := brokertest.Start(own)
	channel(t, dial(t, b), "q", nil)
	b.Close()
	go func() {
		defer close(ended)
		b.Messages("q")
	}()
	select {
	case <-ended:
		if !strings.Contains(own.why, "the broker is closed") {
			t.Errorf("it says %q", own.why)
		}
	case <-time.After(patience):
		t.Error("it hangs")
	}
}

// logging keeps the formats of what a test logs.
type logging struct {
	testing.TB
	said string
}

func (l *logging) Logf(format string, _ ...any) { l.said += format }

// TestWhatWorksOnlyInPartIsLogged: tests that were written for the first release must not fail for it.
func TestWhatWorksOnlyInPartIsLogged(t *testing.T) {
	own := &logging{TB: t}
	limit := brokertest.WithConfig(func(c *broker.Config) { c.MemoryLimit = 1 << 40 })
	brokertest.Start(own, brokertest.WithClock(brokertest.NewClock(time.Time{})), limit).Block(true)
	if !strings.Contains(own.said, "before 1970") || !strings.Contains(own.said, "MemoryLimit") {
		t.Errorf("it says %q", own.said)
	}
}
