//go:build linux

package main

import (
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// unread is a connection whose client stops reading after so many bytes, until done is closed.
type unread struct {
	net.Conn
	left atomic.Int64
	done <-chan struct{}
}

// Read implements net.Conn.
func (u *unread) Read(p []byte) (int, error) {
	if u.left.Load() < 0 {
		<-u.done
		return 0, net.ErrClosed
	}
	n, err := u.Conn.Read(p)
	u.left.Add(-int64(n))
	return n, err
}

// delayClosing gives a node a no-ack consumer that does not read. The node waits seconds for it before it tells any client.
func delayClosing(t *testing.T, p *process) {
	t.Helper()
	refill(t, p.channel(), 200)
	socket := &unread{done: t.Context().Done()}
	socket.left.Store(100_000)
	conn, err := amqp.DialConfig("amqp://guest:guest@"+p.addr, amqp.Config{Dial: func(network, addr string) (_ net.Conn, err error) {
		socket.Conn, err = net.Dial(network, addr)
		return socket, err
	}})
	if err != nil {
		t.Fatal(err)
	}
	ch, err := conn.Channel()
	if err == nil {
		_, err = ch.Consume("q", "", true, false, false, false, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "the consumer stops reading", func() bool { return socket.left.Load() < 0 })
}

// TestABalancerWaitsForASlowNode to tell its clients, but cuts them off from one that hangs.
func TestABalancerWaitsForASlowNode(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	needs(t, "haproxy")
	if !inNamespaces(t) {
		return
	}
	n := startNetwork(t)
	t.Cleanup(n.tell)
	b := &balancer{network: n, host: n.lan.add(balancerHost)}
	b.balance("--zone", "zone1")
	within(t, patience, "HAProxy listens", func() bool { return open(b.addr + ":5672") })
	endsWith := func(code int, what string, do func()) {
		within(t, patience, "a client is served in its zone", func() bool {
			b.clients(1)
			return b.serves()[n.lan.hosts[0].addr] > 0
		})
		client := b.clients(1)
		delayClosing(t, n.nodes[0])
		do()
		select {
		case r := <-client:
			if r.told.Code != code || r.err != nil {
				t.Errorf("the node %s: its client is told %v, and connects again with %v", what, r.told, r.err)
			}
		case <-time.After(8 * time.Second): // sooner than the client misses heartbeats
			t.Errorf("the node %s: its client stays connected", what)
		}
	}
	endsWith(amqp.ConnectionForced, "is drained", func() { n.tool(0, "rabbitmq-upgrade", "drain") })
	n.tool(0, "rabbitmq-upgrade", "revive")
	endsWith(amqp.ConnectionForced, "stops", func() { n.nodes[0].stop() })
	n.trio.begin(0)
	n.nodes[0].ready()
	endsWith(amqp.FrameError, "hangs", func() { _ = n.nodes[0].cmd.Process.Signal(syscall.SIGSTOP) })
	_ = n.nodes[0].cmd.Process.Signal(syscall.SIGCONT)
}
