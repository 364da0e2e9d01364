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

func TestWhatCannotWorkFailsTheTest(t *testing.T) {
	for want, misuse := range map[string]func(testing.TB){
		"the broker is closed": func(t testing.TB) {
			b := brokertest.Start(t)
			channel(t, dial(t, b), "q", nil)
			b.Close()
			b.Messages("q")
		},
		"before 1970": func(t testing.TB) { brokertest.Start(t, brokertest.WithClock(brokertest.NewClock(time.Time{}))) },
		"MemoryLimit": func(t testing.TB) {
			brokertest.Start(t, brokertest.WithConfig(func(c *broker.Config) { c.MemoryLimit = 1 << 40 })).Block(true)
		},
	} {
		own, ended := &failing{TB: t}, make(chan struct{})
		go func() {
			defer close(ended)
			misuse(own)
		}()
		select {
		case <-ended:
			if !strings.Contains(own.why, want) {
				t.Errorf("it says %q, not %q", own.why, want)
			}
		case <-time.After(patience):
			t.Errorf("it hangs instead of saying %q", want)
		}
	}
}
