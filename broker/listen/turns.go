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

// places is how many TLS handshakes are computed at a time: however many clients come, half of the processors are left to those who are in.
var places = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// waiting is the connection below a handshake, which has no place while it waits for the client.
type waiting struct {
	net.Conn
	unused   *unused
	answered bool         // the handshake has written something
	over     bool         // the handshake is
	writes   atomic.Int64 // since then
}

// NetConn returns the connection below.
func (w *waiting) NetConn() net.Conn { return w.Conn }

// Read implements net.Conn.
func (w *waiting) Read(b []byte) (int, error) {
	if !w.over {
		<-places
		defer func() { places <- struct{}{} }()
	}
	return w.Conn.Read(b)
}

// Write implements net.Conn.
func (w *waiting) Write(b []byte) (int, error) {
	if w.over {
		w.writes.Add(1)
		return w.Conn.Write(b)
	}
	w.answered = true
	<-places
	defer func() { places <- struct{}{} }()
	return w.Conn.Write(b)
}

// Close implements net.Conn. A connection was not used if nothing was written to it but TLS's notice of its end.
func (w *waiting) Close() error {
	if w.writes.Load() <= 1 {
		w.unused.count(w.RemoteAddr())
	}
	return w.Conn.Close()
}

// configFor gives a handshake the newest certificates. While it waits for a trust store or a list of revoked certificates it has no place, and that
// time is not the client's.
func (l *Listener) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	l.spec.TLS.look()
	config := l.spec.TLS.current.Load()
	if verify := config.VerifyConnection; verify != nil {
		config = config.Clone()
		config.VerifyConnection = func(state tls.ConnectionState) error {
			<-places
			defer func() { places <- struct{}{} }()
			refusal := verify(state)
			return cmp.Or(refusal, hello.Conn.SetDeadline(time.Now().Add(l.spec.PrepareTimeout)))
		}
	}
	return config, nil
}

// shake does the server's part of a handshake as soon as there is a place.
func (l *Listener) shake(ctx context.Context, conn net.Conn) (*tls.Conn, error) {
	if l.unused.wait(ctx, conn.RemoteAddr()) {
		if err := conn.SetDeadline(time.Now().Add(l.spec.PrepareTimeout)); err != nil {
			return nil, err
		}
	}
	below := &waiting{Conn: conn, unused: l.unused}
	secure := tls.Server(below, l.tls)
	places <- struct{}{}
	err := secure.HandshakeContext(ctx)
	<-places
	below.over = true
	if err != nil && below.answered { // a balancer's look whether the port is open costs nothing
		l.unused.count(conn.RemoteAddr())
	}
	return secure, err
}
