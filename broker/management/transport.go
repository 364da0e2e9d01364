package management

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"

	"github.com/warrenmq/warren/broker/management/api"
)

// boundedListener limits the number of concurrent connections.
type boundedListener struct {
	net.Listener
	places chan struct{}
	closed chan struct{}
}

// Accept implements net.Listener.
func (l *boundedListener) Accept() (net.Conn, error) {
	select {
	case l.places <- struct{}{}:
	case <-l.closed:
		return nil, net.ErrClosed
	}
	conn, err := l.Listener.Accept()
	if err != nil {
		<-l.places
		return nil, err
	}
	p := &slotConn{Conn: conn, leave: sync.OnceFunc(func() { <-l.places })}
	if secure, is := conn.(*tls.Conn); is {
		return &slotTLSConn{p, secure}, nil
	}
	return p, nil
}

// Close implements net.Listener. The http.Server calls it once, and waits for Accept before it closes idle connections.
func (l *boundedListener) Close() error {
	close(l.closed)
	return l.Listener.Close()
}

// slotConn releases its slot in the boundedListener when it is closed.
type slotConn struct {
	net.Conn
	leave func()
}

// NetConn returns the underlying connection.
func (p *slotConn) NetConn() net.Conn { return p.Conn }

// Close implements net.Conn.
func (p *slotConn) Close() error {
	defer p.leave()
	return p.Conn.Close()
}

// slotTLSConn is a slotConn whose TLS handshake is complete.
type slotTLSConn struct {
	*slotConn
	secure *tls.Conn
}

// ConnectionState is where net/http takes Request.TLS from.
func (p *slotTLSConn) ConnectionState() tls.ConnectionState { return p.secure.ConnectionState() }

// connKey is the context key for a request's connection.
type connKey struct{}

// WithConn is the ConnContext of an http.Server that hands requests to the API.
func WithConn(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// unlessAbandoned rejects a request whose client disconnected while the node was frozen: the client may have continued on another node, and
// the request would undo that work. The request's context is cancelled too late to detect this.
func (s *Server) unlessAbandoned(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if conn, has := r.Context().Value(connKey{}).(net.Conn); has && s.abandoned != nil && s.abandoned(conn) {
			api.ErrSilent.Send(w)
			return
		}
		serve(w, r)
	}
}
