package directory

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// hung listens like a frozen server: the kernel accepts connections, and nobody answers.
func hung(t *testing.T, host string, port int) *net.TCPListener {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host), Port: port})
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// TestAServerThatHangsIsPassedOver, with its idle connections, whichever timeout ends the request.
func TestAServerThatHangsIsPassedOver(t *testing.T) {
	const short, long = 100 * time.Millisecond, 5 * time.Second
	for request, login := range map[time.Duration]time.Duration{short: long, long: short} {
		port := hung(t, "127.0.0.1", 0).Addr().(*net.TCPAddr).Port
		second := hung(t, "127.0.0.2", port)
		p := newPool(&Config{Servers: []string{"127.0.0.1", "127.0.0.2"}, Port: port, Connections: 2, Timeout: long, IdleTimeout: long})
		nothing := func(*ldap.Conn) error { return nil }
		if err := p.use(t.Context(), func(*ldap.Conn) error { return p.use(t.Context(), nothing) }); err != nil { // leaves two idle
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), login)
		_ = p.use(ctx, func(conn *ldap.Conn) error {
			conn.SetTimeout(request)
			return conn.Bind("ann", "ann1")
		})
		cancel()
		_ = p.use(t.Context(), nothing)
		_ = second.SetDeadline(time.Now().Add(long))
		conn, err := second.Accept()
		if err != nil {
			t.Fatalf("the second server is not asked: %v", err)
		}
		_ = conn.Close()
	}
}

// TestAServerThatHangsInTheHandshakeIsPassedOver: each new connection would wait for it.
func TestAServerThatHangsInTheHandshakeIsPassedOver(t *testing.T) {
	for _, secure := range []bool{true, false} {
		port := hung(t, "127.0.0.1", 0).Addr().(*net.TCPAddr).Port
		p := newPool(&Config{Servers: []string{"127.0.0.1"}, Port: port, Timeout: 100 * time.Millisecond, Secure: secure, StartTLS: !secure})
		if _, err := p.connect(t.Context()); err == nil || p.firstServer() != 1 {
			t.Errorf("TLS from the start %t: %v, and server %d is next", secure, err, p.firstServer())
		}
	}
}
