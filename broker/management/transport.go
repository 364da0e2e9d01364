package management

import (
	"crypto/tls"
	"net"
	"sync"
)

// boundedListener accepts only so many connections at a time.
type boundedListener struct {
	net.Listener
	places chan struct{}
}

// Accept implements net.Listener.
func (l *boundedListener) Accept() (net.Conn, error) {
	l.places <- struct{}{}
	conn, err := l.Listener.Accept()
	if err != nil {
		<-l.places
		return nil, err
	}
	p := &placed{Conn: conn, leave: sync.OnceFunc(func() { <-l.places })}
	if secure, is := conn.(*tls.Conn); is {
		return &placedTLS{p, secure}, nil
	}
	return p, nil
}

// placed gives its place back when it is closed.
type placed struct {
	net.Conn
	leave func()
}

// Close implements net.Conn.
func (p *placed) Close() error {
	defer p.leave()
	return p.Conn.Close()
}

// placedTLS is a placed whose handshake is done.
type placedTLS struct {
	*placed
	secure *tls.Conn
}

// ConnectionState is where net/http takes Request.TLS from.
func (p *placedTLS) ConnectionState() tls.ConnectionState { return p.secure.ConnectionState() }
