package broker_test

import (
	"io"
	"net"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/broker/session"
	"github.com/warrenmq/warren/protocol"
)

// greet sends a new connection's first bytes, and describes the broker's answer.
func greet(b *broker.Broker, first string) string {
	conn, err := net.Dial("tcp", b.Addr().String())
	if err != nil {
		return "refused"
	}
	defer conn.Close()
	_, _ = conn.Write([]byte(first)) // on error the read fails too
	answer := make([]byte, len(session.NoMoreClients))
	if _, err := io.ReadFull(conn, answer); err != nil {
		return "closed"
	}
	if string(answer) == session.NoMoreClients {
		return "diverted"
	}
	return "served"
}

func wantGreeted(t *testing.T, b *broker.Broker, balancer, client string) {
	t.Helper()
	eventually(t, "a balancer is "+balancer+" and a client "+client, func() bool {
		return greet(b, session.HealthCheck) == balancer && greet(b, protocol.ProtocolHeader) == client
	})
}

// TestBalancersAreAnsweredWhileClientsRemain: they would cut these off if they were refused.
func TestBalancersAreAnsweredWhileClientsRemain(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for balancers three times")
	}
	b := start(t)
	divert := func(stop func() error) <-chan error {
		wantGreeted(t, b, "served", "served")
		done := make(chan error, 1)
		go func() { done <- stop() }()
		wantGreeted(t, b, "diverted", "served")
		wantGreeted(t, b, "diverted", "closed")
		return done
	}
	resume := func() {
		if err := b.ResumeListeners(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	c := connect(t, b)
	within(t, "suspending", divert(b.SuspendListeners))
	resume()
	within(t, "suspending again", divert(b.SuspendListeners))
	c.channel(1)
	c.conn.Close()
	wantGreeted(t, b, "refused", "refused")
	resume()
	c = connect(t, b)
	done := divert(b.Close)
	c.wantClose(0, protocol.CodeConnectionForced, shutdownText)
	within(t, "closing", done)
	wantGreeted(t, b, "refused", "refused")
}
