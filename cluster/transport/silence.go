package transport

import (
	"context"
	"net"
	"time"

	"github.com/warrenmq/warren/cluster/hosts"
)

// A peer that vanishes (power loss, a pulled cable) leaves connections that look open. So the receiving end of every lane sends heartbeats
// back, and the sending end closes the connection if nothing arrives. In the other direction the gRPC server's pings do that; those of gRPC
// clients are too infrequent.

// defaultSilence is the default of Options.Silence.
const defaultSilence = 5 * time.Second

// beats is how many heartbeats a peer sends per Options.Silence.
const beats = 4

// idleTimeoutConn is a connection that ends when nothing arrives for too long.
type idleTimeoutConn struct {
	net.Conn
	silence time.Duration
}

// Read implements net.Conn. It closes a connection that is silent, or that the peer has ended: gRPC would first wait five seconds for a stuck write.
func (h *idleTimeoutConn) Read(p []byte) (int, error) {
	if err := h.SetReadDeadline(time.Now().Add(h.silence)); err != nil {
		return 0, err
	}
	n, err := h.Conn.Read(p)
	if err != nil {
		_ = h.Close() // the read error is the one to report
	}
	return n, err
}

// dial connects to a peer.
func (t *Transport) dial(ctx context.Context, address string) (net.Conn, error) {
	dial := t.Dial
	if dial == nil {
		dial = hosts.Dial
	}
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	eager(conn)
	return conn, nil
}

// beat sends heartbeats until ctx ends, or one fails.
func (t *Transport) beat(ctx context.Context, send func() error) {
	for every := time.Tick(t.Silence / beats); ; {
		select {
		case <-ctx.Done():
			return
		case <-every:
			if send() != nil {
				return
			}
		}
	}
}
