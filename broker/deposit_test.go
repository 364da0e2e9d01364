package broker_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/jsonline"
	"github.com/warrenmq/warren/broker/limits"
	records "github.com/warrenmq/warren/broker/message"
)

// TestADepositDuringAnAlarmEndsWithTheBroker: nothing clears the alarm afterwards.
func TestADepositDuringAnAlarmEndsWithTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, func(c *broker.Config) { c.NoClients = true })
		b.Alarms().Set(limits.Disk, true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		time.AfterFunc(time.Second, func() { _ = b.Close() })
		if _, err := b.Deposit(ctx, []jsonline.Message{{VHost: "/", Queue: "q"}}); !errors.Is(err, broker.ErrClosed) {
			t.Errorf("%v; its context: %v", err, ctx.Err())
		}
	})
}

// TestADepositKeepsToTheOldFormat: a member of the first release takes priority 255 for none, and would order its queue unlike the others.
func TestADepositKeepsToTheOldFormat(t *testing.T) {
	p := startPayer(t, func(c *broker.Config) { c.Upgrade, c.Encryption.Always = unfinalised{}, false })
	p.call("guest", "PUT", "/queues/%2F/q", `{"durable":true,"arguments":{"x-max-priority":255}}`)
	m := records.Message{Flags: records.FlagHighest | records.FlagRekeyed | records.FlagDelayOnly, Priority: 255, Props: []byte{8, 0, 255}}
	if _, err := p.Deposit(t.Context(), []jsonline.Message{{VHost: "/", Queue: "q", Message: m}}); err != nil {
		t.Fatal(err)
	}
	_, line := p.try("guest", "GET", "/queues/%2F/q/messages/export", "")
	if stored, err := jsonline.Parse(line); err != nil || stored.Flags != 0 || stored.Priority != 254 {
		t.Errorf("%+v, %v", stored.Head, err)
	}
}

// TestADepositThatMustFailStoresNothing: malformed properties would break every consumer of the queue.
func TestADepositThatMustFailStoresNothing(t *testing.T) {
	p := startPayer(t)
	p.call("guest", "PUT", "/queues/%2F/q", `{"durable":true}`)
	list := []jsonline.Message{{VHost: "/", Queue: "q"}, {VHost: "/", Queue: "q", Props: []byte{255, 0, 9}}}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.Deposit(ended, list[:1]); !errors.Is(err, context.Canceled) {
		t.Errorf("with a context that has ended: %v", err)
	}
	if _, err := p.Deposit(t.Context(), list); err == nil {
		t.Error("malformed properties were accepted")
	}
	if _, lines := p.try("guest", "GET", "/queues/%2F/q/messages/export", ""); len(lines) > 0 {
		t.Errorf("the queue has %s", lines)
	}
}

func TestADepositWithoutPropertiesCanBeExportedAndRead(t *testing.T) {
	p := startPayer(t)
	p.call("guest", "PUT", "/queues/%2F/q", `{"durable":true}`)
	if _, err := p.Deposit(t.Context(), []jsonline.Message{{VHost: "/", Queue: "q"}}); err != nil {
		t.Fatal(err)
	}
	_, line := p.try("guest", "GET", "/queues/%2F/q/messages/export", "")
	if _, err := jsonline.Parse(line); err != nil {
		t.Error(err)
	}
}
