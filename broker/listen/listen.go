// Package listen turns sockets into connections that are ready for use: TCP, TLS, and the PROXY protocol.
//  1. Open listens as a Spec specifies.
//  2. Listener.Accept returns a connection immediately, without reading from it.
//  3. Listener.Prepare, on that connection's goroutine, reads the PROXY header, runs the TLS handshake and returns the connection to use.
//     Its RemoteAddr is the client's, even behind a proxy. Give it the connection as Bounded or Direct returns it, which bound its buffers in the kernel.
package listen

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"
)

// Spec specifies where and how to listen.
type Spec struct {
	// Address is host:port; port 0 takes a free one.
	Address string
	// Purpose and Setting are for errors: what the listener is for, and the setting that changes Address. Both may be empty.
	Purpose, Setting string
	// TLS holds the certificates to present; nil: no TLS.
	TLS *Certificates
	// Proxy means that clients connect through proxies that send a PROXY header, version 1 or 2. Trusted are the networks of those proxies.
	// A peer outside them is treated as the client itself, and sends no header.
	Proxy   bool
	Trusted []netip.Prefix
	// PrepareTimeout bounds Prepare. Default 5 s.
	PrepareTimeout time.Duration
}

// Listener is a listening socket. It is safe for concurrent use.
type Listener struct {
	spec   Spec
	tls    *tls.Config
	unused *handshakeLimiter // nil without TLS
	addr   net.Addr

	mu      sync.Mutex    // guards what follows
	socket  net.Listener  // nil while it is suspended
	resumed chan struct{} // closed when the suspension ends
	closed  bool
}

// defaultPrepareTimeout is how long a client may take for the PROXY header and the TLS handshake.
const defaultPrepareTimeout = 5 * time.Second

// Open listens.
func Open(ctx context.Context, s Spec) (*Listener, error) {
	s.PrepareTimeout = cmp.Or(s.PrepareTimeout, defaultPrepareTimeout)
	l := &Listener{spec: s}
	if s.TLS != nil {
		l.tls, l.unused = &tls.Config{GetConfigForClient: l.configFor}, newHandshakeLimiter()
	}
	var lc net.ListenConfig
	var err error
	if l.socket, err = lc.Listen(ctx, "tcp", s.Address); err != nil {
		return nil, s.Explain(err)
	}
	l.addr = l.socket.Addr()
	return l, nil
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.addr }

// Accept implements net.Listener. While the listener is suspended it waits.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		l.mu.Lock()
		socket, resumed, closed := l.socket, l.resumed, l.closed
		l.mu.Unlock()
		switch {
		case closed:
			return nil, net.ErrClosed
		case socket == nil:
			<-resumed
			continue
		}
		conn, err := socket.Accept()
		if err == nil && conn.LocalAddr() == nil { // Go ignores a failure of getsockname
			_ = conn.Close()
			return nil, errors.New("the system does not tell the connection's local address")
		}
		if err == nil || !errors.Is(err, net.ErrClosed) {
			return conn, err
		}
	}
}

// Suspend stops accepting connections until Resume. Open connections are unaffected.
func (l *Listener) Suspend() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.socket == nil {
		return nil
	}
	socket := l.socket
	l.socket, l.resumed = nil, make(chan struct{})
	return socket.Close()
}

// Resume listens again on the same address.
func (l *Listener) Resume(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.socket != nil {
		return nil
	}
	var lc net.ListenConfig
	socket, err := lc.Listen(ctx, "tcp", l.addr.String())
	if err != nil {
		bound := l.spec
		bound.Address = l.addr.String()
		return bound.Explain(err)
	}
	l.socket = socket
	close(l.resumed)
	return nil
}

// Close implements net.Listener.
func (l *Listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	l.closed = true
	if l.socket == nil {
		close(l.resumed)
		return nil
	}
	return l.socket.Close()
}

// Secure reports whether the listener speaks TLS.
func (l *Listener) Secure() bool { return l.tls != nil }

// Expiry returns the earliest expiry time of the listener's certificates; zero without TLS.
func (l *Listener) Expiry() (end time.Time) {
	if l.spec.TLS != nil {
		end = l.spec.TLS.Expiry()
	}
	return end
}

// Prepare makes an accepted connection ready for use. It fails when the context ends or the client is too slow, and then closes the connection.
func (l *Listener) Prepare(ctx context.Context, conn net.Conn) (net.Conn, error) {
	if !l.spec.Proxy && l.tls == nil {
		return conn, nil
	}
	ready, err := l.prepare(ctx, conn)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return ready, nil
}

func (l *Listener) prepare(ctx context.Context, conn net.Conn) (net.Conn, error) {
	if err := conn.SetDeadline(time.Now().Add(l.spec.PrepareTimeout)); err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	ready := conn
	if l.spec.Proxy && l.trusts(conn.RemoteAddr()) {
		proxied, err := readProxyHeader(conn)
		if err != nil {
			return nil, err
		}
		ready = proxied
	}
	if l.tls != nil {
		secure, err := l.serverHandshake(ctx, ready)
		if err != nil {
			return nil, fmt.Errorf("TLS handshake: %w", explainCertificate(err))
		}
		ready = l.spec.TLS.vouch(secure)
		QuickAck(conn) // the client's last message of TLS 1.3 has no answer, and Nagle's algorithm holds its first request until then
	}
	return ready, conn.SetDeadline(time.Time{})
}

func (l *Listener) trusts(peer net.Addr) bool {
	tcp, ok := peer.(*net.TCPAddr)
	if !ok {
		return false
	}
	addr := tcp.AddrPort().Addr().Unmap()
	return slices.ContainsFunc(l.spec.Trusted, func(network netip.Prefix) bool { return network.Contains(addr) })
}

// proxied is a connection through a proxy. Bytes that were buffered while reading the header are read first.
type proxied struct {
	net.Conn
	in             *bufio.Reader
	client, server net.Addr
}

// headerMax is the longest PROXY header that is read: the addresses and the proxy's extensions.
const headerMax = 4096

var errNoHeader = errors.New("the connection does not begin with a PROXY header")

func readProxyHeader(conn net.Conn) (net.Conn, error) {
	in := bufio.NewReaderSize(conn, headerMax)
	awaitLine(in)
	header, err := proxyproto.Read(in)
	if errors.Is(err, proxyproto.ErrNoProxyProtocol) {
		return nil, errNoHeader
	}
	if err != nil {
		return nil, fmt.Errorf("PROXY header: %w", err)
	}
	p := &proxied{conn, in, conn.RemoteAddr(), conn.LocalAddr()}
	switch {
	case !header.Command.IsProxy() || header.SourceAddr == nil: // the proxy's own health check
	case isLoopback(header.SourceAddr) && !isLocal(conn): // the loopback of another machine must not admit loopback users
	default:
		p.client, p.server = header.SourceAddr, cmp.Or(header.DestinationAddr, p.server)
	}
	return p, nil
}

func isLoopback(a net.Addr) bool {
	tcp, is := a.(*net.TCPAddr)
	return is && tcp.IP.IsLoopback()
}

// isLocal reports whether a connection comes over loopback or a Unix socket.
func isLocal(conn net.Conn) bool {
	_, tcp := conn.RemoteAddr().(*net.TCPAddr)
	return !tcp || isLoopback(conn.RemoteAddr())
}

// lineMax is the longest header of version 1.
const lineMax = 107

// awaitLine waits for the end of a version 1 header, which the library rejects if it arrives in pieces. Errors are left for the library to report.
func awaitLine(in *bufio.Reader) {
	for n := 1; n <= lineMax; n++ {
		head, err := in.Peek(n)
		if err != nil || head[0] != 'P' || head[n-1] == '\n' {
			return
		}
	}
}

// Read implements net.Conn.
func (p *proxied) Read(b []byte) (int, error) {
	if p.in.Buffered() > 0 {
		return p.in.Read(b)
	}
	return p.Conn.Read(b)
}

// NetConn returns the underlying connection.
func (p *proxied) NetConn() net.Conn { return p.Conn }

// RemoteAddr implements net.Conn.
func (p *proxied) RemoteAddr() net.Addr { return p.client }

// LocalAddr implements net.Conn: where the client has connected to.
func (p *proxied) LocalAddr() net.Addr { return p.server }
