package broker_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/topology"
)

// TestAGetOverHTTPOnASlowDisk answers after a minute with the messages that it has, and leaves the others.
func TestAGetOverHTTPOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const messages = 100
		logs := newGate()
		b := start(t, func(c *broker.Config) { c.Log, c.NoClients = logs, true })
		_, err := b.Editor().DeclareQueue(t.Context(), topology.QueueDeclaration{VHost: "/", Name: "q", Durable: true}, topology.Unlimited("test"), nil)
		for i := 0; i < messages && err == nil; i++ {
			err = b.SendMessage(t.Context(), broker.Message{RoutingKey: "q"})
		}
		if err != nil {
			t.Fatal(err)
		}
		counts := make(chan int, 1)
		get := func() {
			_, said := ask(t, b, "POST", "/queues/%2F/q/get", `{"count": 1000, "encoding": "auto", "ackmode": "ack_requeue_false"}`)
			counts <- strings.Count(said, `"redelivered":false`)
		}
		logs.Shut()
		go get()
		for len(counts) == 0 {
			time.Sleep(time.Second)
			logs.Step()
		}
		logs.Lift()
		first := <-counts
		if get(); first < 55 || first > 65 || first+<-counts != messages {
			t.Errorf("the first request got %d of %d messages, or the second not the rest", first, messages)
		}
	})
}
