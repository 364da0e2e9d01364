package broker_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/protocol"
)

func TestAProgramSendsAndReceives(t *testing.T) {
	b, ctx := start(t), t.Context()
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "orders"})

	sent := broker.Message{RoutingKey: "orders", Body: []byte("one")}
	sent.Properties.MessageID = "m1"
	for _, body := range []string{"one", "two"} {
		sent.Body = []byte(body)
		if err := b.SendMessage(ctx, sent); err != nil {
			t.Fatal(err)
		}
	}
	receive := func(body string, redelivered bool) *broker.Received {
		t.Helper()
		r, err := b.ReceiveMessage(ctx, "", "orders")
		if err != nil {
			t.Fatal(err)
		}
		if string(r.Body) != body || r.Redelivered != redelivered || r.VHost != "/" || r.RoutingKey != "orders" || r.Properties.MessageID != "m1" || r.Properties.DeliveryMode != 2 {
			t.Errorf("received %+v, wanted %q", r, body)
		}
		return r
	}
	first := receive("one", false)
	second := receive("two", false)
	if err := errors.Join(first.Requeue(), second.Ack()); err != nil {
		t.Fatal(err)
	}
	if err := receive("one", true).Ack(); err != nil {
		t.Fatal(err)
	}
	if err := first.Ack(); !errors.Is(err, broker.ErrSettled) {
		t.Errorf("settled twice: %v", err)
	}
	if ready, _ := c.count(1, "orders"); ready != 0 {
		t.Errorf("%d messages are left", ready)
	}
}

func TestWhatCannotBeSentOrReceived(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "empty"})
	if err := b.SendMessage(t.Context(), broker.Message{RoutingKey: "nobody"}); !errors.Is(err, broker.ErrNoRoute) {
		t.Errorf("to a queue that is not there: %v", err)
	}
	for _, vhost := range []string{"", "nowhere"} {
		var refusal *protocol.Error
		if _, err := b.ReceiveMessage(t.Context(), vhost, "nobody"); err == nil || vhost == "" && (!errors.As(err, &refusal) || refusal.Code != protocol.CodeNotFound) {
			t.Errorf("from a queue that is not there, in vhost %q: %v", vhost, err)
		}
	}
	const missing = "404 NOT_FOUND - no exchange 'none' in vhost '/'"
	if err := b.SendMessage(t.Context(), broker.Message{Exchange: "none"}); err == nil || err.Error() != missing {
		t.Errorf("to an exchange that is not there: %v", err)
	}
	long := strings.Repeat("x", 256)
	for _, m := range []broker.Message{{VHost: long}, {Exchange: long}, {RoutingKey: long}, {Properties: protocol.PropertyList{Type: long}}} {
		if err := b.SendMessage(t.Context(), m); err == nil || !strings.Contains(err.Error(), "has 256 octets") {
			t.Errorf("with too long a text: %v", err)
		}
	}
	if _, err := b.ReceiveMessage(t.Context(), "", long); err == nil || !strings.Contains(err.Error(), "has 256 octets") {
		t.Errorf("from a queue of too long a name: %v", err)
	}
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := b.ReceiveMessage(short, "", "empty"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("from an empty queue: %v", err)
	}
}

func TestTheQueueThatAProgramWaitsForIsDeleted(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "short-lived"})
	answer := make(chan error, 1)
	go func() {
		_, err := b.ReceiveMessage(t.Context(), "", "short-lived")
		answer <- err
	}()
	eventually(t, "there is a consumer", func() bool { _, consumers := c.count(1, "short-lived"); return consumers == 1 })
	c.send(1, &protocol.QueueDelete{Queue: "short-lived"})
	expect[*protocol.QueueDeleteOk](c, 1)
	select {
	case err := <-answer:
		if err == nil {
			t.Error("a message came from nowhere")
		}
	case <-time.After(patience):
		t.Fatal("it waits for ever")
	}
}

// A message that is not settled does not keep the broker from ending.
func TestAReceivedMessageOutlivesItsBroker(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "orders"})
	if err := b.SendMessage(t.Context(), broker.Message{RoutingKey: "orders"}); err != nil {
		t.Fatal(err)
	}
	r, err := b.ReceiveMessage(t.Context(), "", "orders")
	if err != nil {
		t.Fatal(err)
	}
	c.conn.Close() // it would not answer
	within(t, "closing", closing(b))
	if err := r.Ack(); err == nil {
		t.Error("acknowledged to a broker that has ended")
	}
}

// TestHeadersAsLargeAsTheFramesAreReceived by the broker's own client, which the HTTP API uses too.
func TestHeadersAsLargeAsTheFramesAreReceived(t *testing.T) {
	b := start(t, func(c *broker.Config) { c.Session.FrameMax = 1 << 20 })
	how := guest
	how.frameMax = 1 << 20
	c := connectAs(t, b, how)
	c.confirming(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	headers := protocol.Table{{Key: "h", Value: strings.Repeat("x", 200_000)}}.Raw()
	c.publish(1, message{key: "q", body: "b", properties: protocol.PropertyList{Present: protocol.FlagHeaders, Headers: headers}})
	c.confirms(1, 1, 1)
	if m, err := b.ReceiveMessage(t.Context(), "", "q"); err != nil || string(m.Body) != "b" || m.Ack() != nil {
		t.Errorf("%v", err)
	}
}

func TestAProgramCallsItsBrokerWhileItCloses(t *testing.T) {
	for range 30 {
		b := start(t)
		var callers sync.WaitGroup
		for range 8 {
			callers.Go(func() {
				for range 1000 {
					if err := b.SendMessage(t.Context(), broker.Message{}); !errors.Is(err, broker.ErrClosed) && !errors.Is(err, broker.ErrNoRoute) {
						t.Errorf("sending: %v", err)
						return
					}
				}
			})
		}
		within(t, "closing", closing(b))
		callers.Wait()
		if _, err := b.ReceiveMessage(t.Context(), "", "q"); !errors.Is(err, broker.ErrClosed) {
			t.Fatalf("receiving: %v", err)
		}
	}
}

func TestReceivingLeavesAnAutoDeleteQueue(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true, AutoDelete: true})
	short, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	if _, err := b.ReceiveMessage(short, "", "q"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("from the empty queue: %v", err)
	}
	if err := b.SendMessage(t.Context(), broker.Message{RoutingKey: "q", Body: []byte("one")}); err != nil {
		t.Fatal(err)
	}
	for _, again := range []bool{false, true} {
		r, err := b.ReceiveMessage(t.Context(), "", "q")
		if err != nil || string(r.Body) != "one" || r.RoutingKey != "q" || r.Redelivered != again || r.Requeue() != nil {
			t.Fatalf("received %+v, %v", r, err)
		}
	}
}

// TestAReceiverThatGivesUpUsesNoDelivery, at whatever moment. In this queue a message has only one.
func TestAReceiverThatGivesUpUsesNoDelivery(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.Table{{Key: "x-queue-type", Value: "quorum"}, {Key: "x-delivery-limit", Value: int32(0)}}.Raw()})
	const sent = 100
	for i := range sent {
		if err := b.SendMessage(t.Context(), broker.Message{RoutingKey: "q", Body: []byte{byte(i)}}); err != nil {
			t.Fatal(err)
		}
	}
	for i, wait := 0, time.Duration(0); i < sent; wait += wait/8 + 10*time.Microsecond {
		short, cancel := context.WithTimeout(t.Context(), wait)
		r, err := b.ReceiveMessage(short, "", "q")
		cancel()
		if errors.Is(err, context.DeadlineExceeded) && wait < patience {
			continue
		}
		if err != nil || r.Body[0] != byte(i) || r.Redelivered || r.Ack() != nil {
			t.Fatalf("instead of message %d: %+v, %v", i, r, err)
		}
		i, wait = i+1, 0
	}
}

func TestWhatWasGivenUpDuringAnAlarmIsNotSentLater(t *testing.T) {
	b := start(t)
	c := connect(t, b)
	c.channel(1)
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true})
	b.Alarms().Set(limits.Memory, true)
	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := b.SendMessage(short, broker.Message{RoutingKey: "q"}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("during the alarm: %v", err)
	}
	b.Alarms().Set(limits.Memory, false)
	if err := b.SendMessage(t.Context(), broker.Message{RoutingKey: "q"}); err != nil {
		t.Fatal(err)
	}
	if ready, _ := c.count(1, "q"); ready != 1 {
		t.Errorf("the queue has %d messages", ready)
	}
}
