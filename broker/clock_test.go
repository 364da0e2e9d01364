package broker_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/protocol"
	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/metadb"
)

// machine has a disk, a steady clock, and a system clock that may have jumped.
type machine struct {
	dir            string
	steady, jumped atomic.Int64
}

func (m *machine) systemTime() int64 { return m.steady.Load() + m.jumped.Load() }

// boot starts a broker, whose steady clock begins at the system time.
func (m *machine) boot(t *testing.T) (b *broker.Broker, c *client, stop func()) {
	t.Helper()
	m.steady.Add(m.jumped.Swap(0))
	s, err := store.Open(m.dir, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	metadata, err := metadb.Open(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	logs := raftlog.NewHost(raftlog.Options{Node: 1, Store: s, Clock: m.steady.Load})
	b = start(t, func(c *broker.Config) {
		c.Meta, c.Log, c.Clock = metadata, logs, m.steady.Load
		c.SetSystemClock(m.systemTime)
	})
	c = connect(t, b)
	c.channel(1)
	stop = sync.OnceFunc(func() {
		c.close()
		if err := errors.Join(b.Close(), logs.Close(), s.Close()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return b, c, stop
}

// A day's suspension looks the same. Only real downtime counts, and dead letters have the system's time.
func TestAJumpOfTheClockExpiresNothingAtTheNextStart(t *testing.T) {
	const day = 24 * 3600_000
	m := &machine{dir: t.TempDir()}
	m.steady.Store(1_800_000_000_000)
	b, c, stop := m.boot(t)
	jump := func() {
		m.jumped.Store(day)
		eventually(t, "the jump is noticed", func() bool { return b.Lags(t.Context(), day) })
	}
	c.queue(1, protocol.QueueDeclare{Queue: "dead", Durable: true})
	c.queue(1, protocol.QueueDeclare{Queue: "q", Durable: true, Arguments: protocol.Table{
		{Key: "x-queue-type", Value: "quorum"}, {Key: "x-message-ttl", Value: int32(60_000)}, {Key: "x-expires", Value: int32(3600_000)},
		{Key: "x-dead-letter-exchange", Value: ""}, {Key: "x-dead-letter-routing-key", Value: "dead"},
	}.Raw()})
	c.send(1, &protocol.ConfirmSelect{})
	expect[*protocol.ConfirmSelectOk](c, 1)
	jump()
	c.publish(1, message{key: "q", body: "m"})
	expect[*protocol.BasicAck](c, 1)
	for restart := range 2 {
		stop()
		m.steady.Add(29_000)
		b, c, stop = m.boot(t)
		if ready, _ := c.count(1, "q"); ready != 1 {
			t.Fatalf("after restart %d the queue has %d messages", restart+1, ready)
		}
	}
	jump()
	advance(t, b, &m.steady, 2000)
	c.send(1, &protocol.BasicConsume{Queue: "dead", NoAck: true})
	expect[*protocol.BasicConsumeOk](c, 1)
	expect[*protocol.BasicDeliver](c, 1)
	properties, _ := c.content(1)
	headers, _ := properties.Headers()
	deaths, _ := headers.Decode().Get("x-death")
	if died, _ := deaths.(protocol.Array)[0].(protocol.Table).Get("time"); died != protocol.Timestamp(m.systemTime()/1000) {
		t.Errorf("it died at %v, and the time is %d", died, m.systemTime()/1000)
	}
}
