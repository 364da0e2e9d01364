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
