// Package brokertest gives a test its own broker. The broker runs in the test's process, starts in a few milliseconds and writes nothing to
// disk. Hundreds can run in parallel.
//
//	func TestOrders(t *testing.T) {
//		b := brokertest.Start(t)
//		conn, err := amqp.Dial(b.URL())
//		...
//	}
//
// A test uses it like this:
//  1. Start listens on a free port of 127.0.0.1 and returns once clients are accepted. The test's cleanup stops the broker.
//  2. The test connects with any AMQP 0-9-1 client. Durable queues and messages last as long as the broker.
//  3. These methods inject faults: DropConnections, NackNext, Refuse, Delay, Block.
//  4. Messages lists a queue's messages without consuming them, Refused lists the publishes that the broker rejected, and RetryDeadLetters
//     sends dead letters back to their queues.
//  5. With a Clock the broker's time stands still until Clock.Advance moves it, so the test controls message TTLs, queue expiry, delays and
//     consumer timeouts.
package brokertest

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/listen"
)

// Broker is a broker for one test.
type Broker struct {
	*faults
	refusals refusals
	t        testing.TB
	broker   *broker.Broker
	user     *url.Userinfo
	vhost    string
	measures bool // it has a memory limit, and so sets the memory alarm itself
	closed   atomic.Bool
	nackNext atomic.Int64
}

// Option configures the broker that [Start] starts.
type Option func(*startOptions)

// startOptions collects the values of the options.
type startOptions struct {
	config         broker.Config
	user, password string
	clock          *Clock
}

// WithUser sets the initial user, instead of guest with password guest. The user is an administrator with all permissions.
func WithUser(name, password string) Option {
	return func(w *startOptions) { w.user, w.password = name, password }
}

// WithVHost sets the initial vhost, instead of "/".
func WithVHost(name string) Option {
	return func(w *startOptions) { w.config.Defaults.VHost = name }
}

// WithClock makes the broker use a manual clock, which stands still until [Clock.Advance] is called.
func WithClock(c *Clock) Option {
	return func(w *startOptions) { w.clock = c }
}

// WithAPI enables the HTTP API, at [Broker.APIURL].
func WithAPI() Option {
	return func(w *startOptions) { w.config.Management = []listen.Spec{{Address: "127.0.0.1:0"}} }
}

// WithConfig calls change with the broker's configuration before the start, for settings that have no option of their own. Start
// overwrites Wrap, Nack and Fatal.
func WithConfig(change func(*broker.Config)) Option {
	return func(w *startOptions) { change(&w.config) }
}

// Start starts a broker, which the test's cleanup stops. It fails the test if the broker cannot start.
func Start(t testing.TB, options ...Option) *Broker {
	t.Helper()
	w := startOptions{user: "guest", password: "guest"}
	w.config.Listen = "127.0.0.1:0"
	for _, option := range options {
		option(&w)
	}
	b := &Broker{faults: newFaults(), t: t, user: url.UserPassword(w.user, w.password), vhost: cmp.Or(w.config.Defaults.VHost, "/")}
	c := &w.config
	if w.user != "guest" || w.password != "guest" {
		c.Defaults.User, c.DefaultPassword = w.user, w.password
		c.Defaults.Record.Tags = []string{"administrator"}
	}
	c.Wrap = func(conn net.Conn) net.Conn { return b.wrap(b.refusals.watch(conn)) }
	c.Nack = b.nack
	c.Fatal = func(err error) { t.Errorf("the broker cannot go on: %v", err) }
	if w.clock != nil {
		c.Clock = w.clock.milliseconds
		if c.Clock() < 0 {
			t.Logf("the clock shows %v: messages do not expire on time before 1970", w.clock.Now())
		}
	}
	started, err := broker.Start(context.Background(), *c)
	if err != nil {
		t.Fatalf("starting a broker: %v", err)
	}
	b.broker, b.measures = started, c.MemoryLimit > 0
	if w.clock != nil {
		w.clock.follow(b)
	}
	t.Cleanup(b.cleanUp)
	return b
}

// Addr returns the broker's AMQP address, such as 127.0.0.1:41231.
func (b *Broker) Addr() string { return b.broker.Addr().String() }

// URL returns the URL for a client library, such as amqp://guest:guest@127.0.0.1:41231/%2F.
func (b *Broker) URL() string {
	return "amqp://" + b.user.String() + "@" + b.Addr() + "/" + url.PathEscape(b.vhost)
}

// APIURL returns the URL of the HTTP API with the initial user's credentials, such as http://guest:guest@127.0.0.1:41232. It returns "" without [WithAPI].
func (b *Broker) APIURL() string {
	for _, l := range b.broker.Listeners() {
		if l.Protocol == "http" {
			return "http://" + b.user.String() + "@" + l.Addr.String()
		}
	}
	return ""
}

// Close stops the broker before the test ends. Clients receive 320 CONNECTION_FORCED, as on any broker shutdown.
func (b *Broker) Close() {
	if b.closed.Swap(true) {
		return
	}
	if err := b.broker.Close(); err != nil {
		b.t.Errorf("closing the broker: %v", err)
	}
}

// cleanUp stops the broker without waiting for clients.
func (b *Broker) cleanUp() {
	if !b.closed.Load() {
		b.Refuse(true)
		b.DropConnections()
	}
	b.Close()
}

// NackNext makes the broker answer the next n messages published in confirm mode, on any connection, with basic.nack. They reach no queue.
// NackNext(0) cancels any remaining nacks.
func (b *Broker) NackNext(n int) { b.nackNext.Store(int64(n)) }

func (b *Broker) nack() bool {
	for {
		n := b.nackNext.Load()
		if n <= 0 {
			return false
		}
		if b.nackNext.CompareAndSwap(n, n-1) {
			return true
		}
	}
}

// Block raises or clears the memory alarm. While it is raised, a client that publishes receives connection.blocked and waits. The broker
// does not read from that client, so it may notice only after the alarm that the connection was dropped.
func (b *Broker) Block(blocked bool) {
	b.t.Helper()
	if b.measures && blocked {
		b.t.Logf("a broker with a MemoryLimit undoes Block within a second")
	}
	b.broker.Alarms().Set(limits.Memory, blocked)
}
