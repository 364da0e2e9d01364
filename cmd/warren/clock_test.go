package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/store"
)

// timed is a broker with a data directory whose clock is moved by hand, over its lives.
type timed struct {
	t      *testing.T
	dir    string
	groups int
	now    atomic.Int64
	ahead  atomic.Int64 // by how much the system clock has jumped in this life
	store  *store.Store
	broker *broker.Broker
	ch     *amqp.Channel
	stop   func()
}

func startTimed(t *testing.T) *timed { return startTimedGroups(t, 2) }

func startTimedGroups(t *testing.T, groups int) *timed {
	b := &timed{t: t, dir: t.TempDir(), groups: groups}
	b.now.Store(time.Date(2026, 3, 29, 12, 0, 0, 0, time.UTC).UnixMilli())
	b.start()
	t.Cleanup(func() { b.stop() })
	return b
}

func (b *timed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *timed) start() {
	b.t.Helper()
	stored, stop := startWithStore(b.t, b.dir, nil, broker.Config{
		Listen: "127.0.0.1:0", Clock: b.now.Load, SystemClock: b.systemTime, Groups: b.groups,
	})
	b.broker, b.store, b.stop = stored.Broker, stored.store, stop
	conn, err := amqp.Dial("amqp://guest:guest@" + b.broker.Listeners()[0].Addr.String())
	b.must(err)
	b.t.Cleanup(func() { conn.Close() })
	b.ch, err = conn.Channel()
	b.must(err)
	b.must(b.ch.Confirm(false))
}

// restart ends the broker as a power cut does, moves the clock, and begins its next life.
func (b *timed) restart(jump time.Duration) {
	b.t.Helper()
	left := filepath.Join(b.t.TempDir(), "left")
	b.must(b.store.Checkpoint(left))
	b.stop()
	b.dir = left
	b.now.Add(b.ahead.Swap(0) + jump.Milliseconds())
	b.start()
}

func (b *timed) systemTime() int64 { return b.now.Load() + b.ahead.Load() }

// jump sets the system clock forward, and waits until a stream finds a new message by its time. It is for a broker with one group.
func (b *timed) jump(d time.Duration) {
	b.t.Helper()
	b.ahead.Add(d.Milliseconds())
	awaitLagNoted(b.t, b.ch, fmt.Sprint("since ", b.systemTime()), time.UnixMilli(b.systemTime()))
}

// awaitLagNoted waits until a new stream finds a new message by a time that is ahead of its log's.
func awaitLagNoted(t *testing.T, ch *amqp.Channel, stream string, since time.Time) {
	t.Helper()
	must(t, ch.Qos(1, 0, false))
	_, err := ch.QueueDeclare(stream, true, false, false, false, amqp.Table{"x-queue-type": "stream"})
	must(t, err)
	publish(t, ch, stream, "new")
	eventually(t, "a message is found by its time", func() (found bool) {
		deliveries, err := ch.Consume(stream, stream, false, false, false, false, amqp.Table{"x-stream-offset": since})
		must(t, err)
		must(t, ch.Cancel(stream, false))
		for m := range deliveries {
			must(t, m.Ack(false))
			found = true
		}
		return found
	})
}

// pass lets time pass.
func (b *timed) pass(d time.Duration) {
	b.must(b.broker.AwaitApplied(b.t.Context()))
	b.now.Add(d.Milliseconds())
	b.broker.Tick()
}

func (b *timed) declare(name string, arguments amqp.Table) {
	b.t.Helper()
	_, err := b.ch.QueueDeclare(name, true, false, false, false, arguments)
	b.must(err)
}

func (b *timed) publish(exchange, key string, p amqp.Publishing) {
	b.t.Helper()
	p.DeliveryMode = amqp.Persistent
	c, err := b.ch.PublishWithDeferredConfirm(exchange, key, false, false, p)
	b.must(err)
	if !c.Wait() {
		b.t.Fatalf("%s is refused", key)
	}
}

// has waits until a queue has so many ready messages; -1: until it is gone.
func (b *timed) has(name string, want int) {
	b.t.Helper()
	eventually(b.t, fmt.Sprintf("%s has %d", name, want), func() bool { return b.count(name) == want })
}

func (b *timed) count(name string) int {
	b.t.Helper()
	conn, err := amqp.Dial("amqp://guest:guest@" + b.broker.Listeners()[0].Addr.String())
	b.must(err)
	defer conn.Close()
	other, err := conn.Channel()
	b.must(err)
	q, err := other.QueueDeclarePassive(name, true, false, false, false, nil)
	if err != nil {
		return -1
	}
	return q.Messages
}

// waiting is everything that waits for its time, two hours long.
func (b *timed) waiting() {
	const hours = int64(2 * time.Hour / time.Millisecond)
	b.policy("policies", "by policy", fmt.Sprintf(`{"message-ttl": %d}`, hours))
	b.policy("policies", "by operator", fmt.Sprintf(`{"message-ttl": %d}`, 3*hours))
	b.policy("operator-policies", "by operator", fmt.Sprintf(`{"message-ttl": %d}`, hours))
	b.declare("dead", nil)
	b.must(b.ch.ExchangeDeclare("delayed", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "fanout"}))
	b.declare("later", nil)
	b.must(b.ch.QueueBind("later", "", "delayed", false, nil))
	toDead := func(kind string, more amqp.Table) amqp.Table {
		t := amqp.Table{"x-queue-type": kind, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
		maps.Copy(t, more)
		return t
	}
	for _, kind := range []string{"classic", "quorum"} {
		b.declare("by message "+kind, toDead(kind, nil))
		b.declare("by queue "+kind, toDead(kind, amqp.Table{"x-message-ttl": hours}))
		b.publish("", "by message "+kind, amqp.Publishing{Expiration: fmt.Sprint(hours)})
		b.publish("", "by queue "+kind, amqp.Publishing{})
		b.declare("by policy "+kind, toDead(kind, nil))
		b.declare("by operator "+kind, toDead(kind, amqp.Table{"x-message-ttl": 2 * hours}))
		b.publish("", "by policy "+kind, amqp.Publishing{})
		b.publish("", "by operator "+kind, amqp.Publishing{Expiration: fmt.Sprint(3 * hours)})
		b.declare("expires "+kind, amqp.Table{"x-queue-type": kind, "x-expires": hours})
	}
	b.publish("delayed", "", amqp.Publishing{Headers: amqp.Table{"x-delay": hours}})
	b.declare("retried", amqp.Table{"x-queue-type": "quorum", "x-delayed-retry-type": "all", "x-delayed-retry-min": hours})
	b.publish("", "retried", amqp.Publishing{})
	m, ok, err := b.ch.Get("retried", false)
	b.must(err)
	if !ok {
		b.t.Fatal("nothing to be retried")
	}
	b.must(m.Reject(true))
	b.declare("stream", amqp.Table{"x-queue-type": "stream", "x-max-age": "2h"})
	b.publish("", "stream", amqp.Publishing{})
	b.declare("held", nil)
	b.publish("", "held", amqp.Publishing{})
	if _, ok, err := b.ch.Get("held", false); err != nil || !ok {
		b.t.Fatal(ok, err)
	}
}

// early demands that nothing has struck yet, and that what was in a session's hands came back.
func (b *timed) early() {
	b.t.Helper()
	for _, by := range []string{"by message", "by queue", "by policy", "by operator"} {
		b.has(by+" classic", 1)
		b.has(by+" quorum", 1)
	}
	b.has("held", 1)
	b.has("stream", 1)
	if n := b.count("later"); n != 0 {
		b.t.Errorf("%d of the delayed are there", n)
	}
	if _, ok, err := b.ch.Get("retried", true); ok || err != nil {
		b.t.Errorf("the retried is there: %v", err)
	}
}

// struck demands that everything has, and nothing is lost.
func (b *timed) struck() {
	b.t.Helper()
	b.has("dead", 8)
	b.has("later", 1)
	b.has("held", 1)
	for _, name := range []string{"expires classic", "expires quorum"} {
		b.has(name, -1)
	}
	eventually(b.t, "the retried comes back", func() bool {
		_, ok, err := b.ch.Get("retried", true)
		b.must(err)
		return ok
	})
}

// TestAClockThatWasSetBack by an hour or a day while the broker was down: what waits goes on from where it was.
func TestAClockThatWasSetBack(t *testing.T) {
	for _, back := range []time.Duration{time.Hour, 24 * time.Hour} {
		b := startTimed(t)
		b.waiting()
		b.pass(30 * time.Minute)
		b.restart(-back)
		b.early()
		b.pass(time.Hour + 29*time.Minute)
		b.early()
		b.restart(-back)
		b.early()
		b.pass(2 * time.Minute)
		b.pass(2 * time.Hour) // of the queues that nobody uses a new time begins with each life, and with each question
		b.struck()
	}
}

// TestAClockThatWasSetForward while the broker was down is taken for the time it was down: what had longer to wait waits on.
func TestAClockThatWasSetForward(t *testing.T) {
	b := startTimed(t)
	b.waiting()
	b.restart(time.Hour)
	b.early()
	b.pass(59 * time.Minute)
	b.early()
	b.pass(2 * time.Minute)
	b.pass(2 * time.Hour)
	b.struck()
}

// TestAClockThatJumpedWhileTheBrokerRan expires nothing at the next start; a suspension looks the same. Real downtime counts.
func TestAClockThatJumpedWhileTheBrokerRan(t *testing.T) {
	b := startTimedGroups(t, 1)
	b.jump(24 * time.Hour)
	b.waiting()
	for range 2 {
		b.restart(59 * time.Minute)
		b.early()
		b.has("expires quorum", 0)
	}
	b.jump(time.Hour)
	b.pass(3 * time.Minute)
	b.has("dead", 8)
	m, _, err := b.ch.Get("dead", false)
	b.must(err)
	if died := m.Headers["x-death"].([]any)[0].(amqp.Table)["time"].(time.Time); died.UnixMilli() != b.systemTime() {
		t.Errorf("it died at %v, and the time is %v", died, time.UnixMilli(b.systemTime()))
	}
	b.must(m.Reject(true))
	b.pass(2 * time.Hour)
	b.struck()
}

// TestATimeWithoutABroker passes for messages and quorum queues, and not for classic queues that are to end unused: nobody could use them.
func TestATimeWithoutABroker(t *testing.T) {
	b := startTimed(t)
	b.waiting()
	b.pass(time.Hour)
	b.restart(3 * time.Hour)
	b.has("dead", 8)
	b.has("later", 1)
	b.has("held", 1)
	b.has("expires quorum", -1)
	b.pass(time.Hour + 59*time.Minute)
	b.has("expires classic", 0)
	b.pass(2*time.Hour + time.Second)
	b.has("expires classic", -1)
}
