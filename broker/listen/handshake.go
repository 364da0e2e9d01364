package listen

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"sync/atomic"
	"time"
)

// handshakeSlots limits how many TLS handshakes compute at a time, so that half of the processors are left for established connections
// however many clients connect.
var handshakeSlots = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// handshakeConn is the connection under a TLS handshake. It releases the handshake's slot while it waits for the client.
type handshakeConn struct {
	net.Conn
	unused   *handshakeLimiter
	answered bool         // the handshake has written something
	over     bool         // the handshake is finished
	writes   atomic.Int64 // since the handshake
	heard    time.Time    // when bytes were last read
}

// NetConn returns the underlying connection.
func (w *handshakeConn) NetConn() net.Conn { return w.Conn }

// Read implements net.Conn.
func (w *handshakeConn) Read(b []byte) (int, error) {
	if !w.over {
		<-handshakeSlots
		defer func() { handshakeSlots <- struct{}{} }()
	}
	n, err := w.Conn.Read(b)
	if n > 0 {
		w.heard = time.Now()
	}
	return n, err
}

// Heard returns when a TLS connection last read bytes, even of an incomplete record; for others, the zero time. Only its reader may call it.
func Heard(conn net.Conn) time.Time {
	switch c := conn.(type) {
	case *handshakeConn:
		return c.heard
	case interface{ NetConn() net.Conn }:
		return Heard(c.NetConn())
	}
	return time.Time{}
}

// Write implements net.Conn.
func (w *handshakeConn) Write(b []byte) (int, error) {
	if w.over {
		w.writes.Add(1)
		return w.Conn.Write(b)
	}
	w.answered = true
	<-handshakeSlots
	defer func() { handshakeSlots <- struct{}{} }()
	return w.Conn.Write(b)
}

// Close implements net.Conn. A connection counts as unused if nothing but TLS's close_notify was written to it.
func (w *handshakeConn) Close() error {
	if w.writes.Load() <= 1 {
		w.unused.count(w.RemoteAddr())
	}
	return w.Conn.Close()
}

// configFor gives a handshake the newest certificates. While the handshake waits for a trust store or a revocation list it releases its
// slot, and that time does not count toward the client's timeout.
func (l *Listener) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	l.spec.TLS.reloadIfChanged()
	config := l.spec.TLS.current.Load()
	if verify := config.VerifyConnection; verify != nil {
		config = config.Clone()
		config.VerifyConnection = func(state tls.ConnectionState) error {
			<-handshakeSlots
			defer func() { handshakeSlots <- struct{}{} }()
			refusal := verify(state)
			return cmp.Or(refusal, hello.Conn.SetDeadline(time.Now().Add(l.spec.PrepareTimeout)))
		}
	}
	return config, nil
}

// serverHandshake runs the server side of a TLS handshake as soon as a slot is free.
func (l *Listener) serverHandshake(ctx context.Context, conn net.Conn) (*tls.Conn, error) {
	if l.unused.wait(ctx, conn.RemoteAddr()) {
		if err := conn.SetDeadline(time.Now().Add(l.spec.PrepareTimeout)); err != nil {
			return nil, err
		}
	}
	below := &handshakeConn{Conn: conn, unused: l.unused}
	secure := tls.Server(below, l.tls)
	handshakeSlots <- struct{}{}
	err := secure.HandshakeContext(ctx)
	<-handshakeSlots
	below.over = true
	if err != nil && below.answered { // a load balancer's port check is not counted
		l.unused.count(conn.RemoteAddr())
	}
	return secure, err
}
