package broker_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/sealing"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// mute keeps a master key, and can leave questions unanswered.
type mute struct {
	sealing.Service
	silent atomic.Bool
}

func (m *mute) Unwrap(ctx context.Context, vhost, wrapped, by string) ([]byte, error) {
	if m.silent.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return m.Service.Unwrap(ctx, vhost, wrapped, by)
}

// TestNoQueueOfAClosedVHostExpires, whatever its type and however short its time, also while the key service is silent.
func TestNoQueueOfAClosedVHostExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &mute{}
		b := start(t, encrypted, logsTo(&lines{}), func(c *broker.Config) {
			m.Service, c.NoClients = c.Encryption.Service, true
			c.Encryption = broker.Encryption{Service: m}
		})
		synctest.Wait()
		m.silent.Store(true)
		if _, err := b.Editor().PutVHost(t.Context(), "v", func(r *topology.VHostRecord) { r.Encrypt = new(true) }); err != nil {
			t.Fatal(err)
		}
		types := []string{"classic", "quorum"}
		for _, kind := range types {
			arguments := protocol.AppendField(protocol.AppendField(nil, "x-expires", int64(1000)), "x-queue-type", kind)
			d := topology.QueueDeclaration{VHost: "v", Name: kind, Durable: true, Arguments: arguments}
			if _, err := b.Editor().DeclareQueue(t.Context(), d, topology.Unlimited("test"), func(error) {}); err != nil {
				t.Fatal(err)
			}
		}
		after := func(d time.Duration, want bool) {
			time.Sleep(d)
			for _, kind := range types {
				if left := b.Editor().Catalog().VHost("v").Queue(kind) != nil; left != want {
					t.Errorf("after %v the %s queue is left: %v", d, kind, left)
				}
			}
		}
		after(10*time.Minute, true)
		m.silent.Store(false)
		after(time.Minute, false)
	})
}
