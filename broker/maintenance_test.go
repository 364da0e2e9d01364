package broker_test

import (
	"net"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
)

// TestAConnectionThatIsBeingPreparedMissesNoDrain: a TLS handshake or a PROXY header can take seconds, in which it has no session to close.
func TestAConnectionThatIsBeingPreparedMissesNoDrain(t *testing.T) {
	accepted, drained := make(chan struct{}), make(chan struct{})
	prepare := sync.OnceFunc(func() { close(accepted); <-drained })
	b := start(t, func(c *broker.Config) {
		c.Session.HandshakeTimeout = time.Hour
		c.Wrap = func(conn net.Conn) net.Conn { prepare(); return conn }
	})
	late := dial(t, b)
	<-accepted
	err := b.SuspendListeners()
	b.CloseConnections(broker.Maintenance)
	if close(drained); err != nil {
		t.Fatal(err)
	}
	late.wantEnd()
	if err := b.ResumeListeners(t.Context()); err != nil {
		t.Fatal(err)
	}
	connect(t, b)
}
