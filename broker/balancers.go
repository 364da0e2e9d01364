package broker

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/session"
)

// HAProxy cannot tell a node that refuses connections from a dead one, and cuts its clients off before they learn the reason. So a node
// that receives session.HealthCheck stops listening in three steps:
//
//  1. It answers the checks with session.NoMoreClients, and still serves new clients until every balancer has asked.
//  2. Its AMQP listeners linger: they answer the checks, and close every other connection.
//  3. They stop when its last client has gone.

const (
	// checkedTime is for how long after a health check a balancer counts as present.
	checkedTime = 5 * time.Second
	// divertTime is how long it takes until every balancer has asked: they do so once a second.
	divertTime = 1500 * time.Millisecond
	// checkTime is how long a lingering listener waits for a connection's first bytes.
	checkTime = time.Second
	// lingerEvery is how often lingering listeners look for the remaining clients.
	lingerEvery = 20 * time.Millisecond
)

// listening is the state of all listeners together.
type listening struct {
	turn      sync.Mutex  // serialises stopping and resuming; connections never wait for it
	lingering atomic.Bool // written with turn
}

// divertBalancers has the balancers send new clients elsewhere, and makes the AMQP listeners linger. It does nothing without balancers or
// without clients. The caller holds turn.
func (b *Broker) divertBalancers() {
	balancers := &b.registry.Balancers
	if b.failed.Load() || b.closing.Load() || !balancers.CheckedWithin(checkedTime) || !b.registry.HasClients() || balancers.Diverted.Swap(true) {
		return
	}
	time.Sleep(divertTime)
	b.listening.lingering.Store(true)
	b.sessions.Go(func() {
		for b.keepLingering() {
			time.Sleep(lingerEvery)
		}
	})
}

// keepLingering stops the listeners if no client is left, and reports whether they still linger.
func (b *Broker) keepLingering() bool {
	b.listening.turn.Lock()
	defer b.listening.turn.Unlock()
	if b.listening.lingering.Load() && !b.registry.HasClients() {
		b.endLingering()
	}
	return b.listening.lingering.Load()
}

// endLingering stops the AMQP listeners. The caller holds turn.
func (b *Broker) endLingering() {
	for _, l := range b.listeners {
		_ = b.stopListener(l) // it accepts nothing either way
	}
	b.listening.lingering.Store(false)
}

// stopListeners stops the listeners that do not linger. The caller holds turn.
func (b *Broker) stopListeners() (err error) {
	for _, l := range b.sockets() {
		if !b.listening.lingering.Load() || !slices.Contains(b.listeners, l) {
			err = errors.Join(err, b.stopListener(l))
		}
	}
	return err
}

func (b *Broker) stopListener(l *listen.Listener) error {
	if b.closing.Load() {
		return l.Close()
	}
	return l.Suspend()
}

// beginClosing marks the broker as closing and closes the listeners that do not linger. It reports whether this is the first call.
func (b *Broker) beginClosing() (first bool) {
	b.listening.turn.Lock()
	defer b.listening.turn.Unlock()
	b.divertBalancers()
	if b.closing.Swap(true) {
		return false
	}
	b.groups.closing.Store(true)
	b.stop()
	_ = b.stopListeners() // they accept nothing either way
	return true
}

// answerCheck serves a connection of a lingering listener.
func (b *Broker) answerCheck(l *listen.Listener, conn net.Conn) {
	defer conn.Close()
	late := time.AfterFunc(checkTime, func() { _ = conn.Close() })
	defer late.Stop()
	ready, err := l.Prepare(context.Background(), conn)
	if err != nil {
		return
	}
	first := make([]byte, len(session.HealthCheck))
	if n, _ := ready.Read(first); string(first[:n]) == session.HealthCheck {
		b.registry.Balancers.NoteCheck()
		_, _ = ready.Write([]byte(session.NoMoreClients)) // on error the balancer asks again
	}
}
