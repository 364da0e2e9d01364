package broker

import (
	"context"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/client"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store/meta"
)

// storeLoad makes the transactions of a stage take time, and counts them.
type storeLoad struct {
	slow            atomic.Bool
	sent, abandoned atomic.Int64
}

// take waits as a busy etcd does, which takes 128 ops at a time.
func (l *storeLoad) take(ctx context.Context, t meta.Txn) error {
	for ops := len(t.Ops); ops > 0 && l.slow.Load(); ops -= 128 {
		l.sent.Add(1)
		select {
		case <-time.After(330 * time.Millisecond):
		case <-ctx.Done():
			l.abandoned.Add(1)
			return meta.ErrUnavailable
		}
	}
	return nil
}

// withBoundQueues returns a connection that consumes from so many new queues, each with a binding.
func withBoundQueues(t *testing.T, b *Broker, declare protocol.QueueDeclare, queues int) net.Conn {
	conn, server := net.Pipe()
	go session.New(b.env.Load(), server).Serve()
	c, err := client.Open(conn, "PLAIN", "\x00guest\x00guest", "/")
	if err != nil {
		t.Fatal(err)
	}
	for range queues {
		for _, m := range []protocol.Method{&declare, &protocol.QueueBind{Exchange: "amq.direct"}, &protocol.BasicConsume{}} {
			if _, err := c.Call(1, m); err != nil {
				t.Fatal(err)
			}
		}
	}
	return conn
}

// TestManyQueuesEndWithoutBlockingOtherChanges, though the store needs longer for all of them than a change may take.
func TestManyQueuesEndWithoutBlockingOtherChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("declares thousands of queues in a cluster")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // with several threads the race detector itself has crashed in this bubble
	const queues = 1500
	for name, declare := range map[string]protocol.QueueDeclare{
		"auto-delete": {AutoDelete: true},
		"exclusive":   {Exclusive: true},
		"both":        {Exclusive: true, AutoDelete: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, current := newStage(t, 3, time.Sleep), make(heldChanges)
				b := s.brokers[0]
				close(current)
				b.editor.Others = current
				conn := withBoundQueues(t, b, declare, queues)
				s.store.slow.Store(true)
				conn.Close()
				left, refused := declareUntilEmpty(s)
				sent, abandoned := s.store.sent.Load(), s.store.abandoned.Load()
				if left > 0 || refused > 0 || abandoned > 0 || sent > queues/15 {
					t.Errorf("%d queues left, %d declarations refused, %d transactions, %d of them abandoned", left, refused, sent, abandoned)
				}
			})
		})
	}
}

// declareUntilEmpty declares an exchange every second until no queue is left, at most 30 times.
func declareUntilEmpty(s *stage) (left, refused int) {
	b := s.brokers[0]
	for i := range 30 {
		s.advance(time.Second)
		status, _, _ := b.CallAPI(s.t.Context(), http.MethodPut, "/api/exchanges/%2F/x"+strconv.Itoa(i), []byte(`{"type": "direct"}`))
		if status != http.StatusCreated {
			refused++
		}
		if left = b.editor.Catalog().VHost("/").QueueCount(); left == 0 {
			break
		}
	}
	return left, refused
}
