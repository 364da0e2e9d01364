package listen

import (
	"crypto/tls"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestASocketShowsWhatIsNotReadYet, bytes and their end, also behind TLS and a proxy.
func TestASocketShowsWhatIsNotReadYet(t *testing.T) {
	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s")) // on which a close arrives at once
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("unix", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	socket, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	conn := &vouched{Conn: tls.Server(&handshakeConn{Conn: &proxied{Conn: socket}}, nil)}
	if _, err := io.WriteString(client, "request"); err != nil || HungUp(conn) {
		t.Errorf("a client that waits has hung up: %v", err)
	}
	if n := Unread(conn); n != len("request") {
		t.Errorf("%d bytes wait to be read", n)
	}
	if err := client.Close(); err != nil || !HungUp(conn) {
		t.Errorf("a client that has left is there: %v", err)
	}
}

// delaysAcks reports whether TCP waits for an answer to send its acknowledgement with.
func delaysAcks(t *testing.T, conn net.Conn) bool {
	t.Helper()
	quick, err := 0, net.ErrClosed
	if withSocket(conn, func(fd uintptr) { quick, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK) }); err != nil {
		t.Fatal(err)
	}
	return quick == 0
}

// TestQuickAckEndsTheDelay, also behind TLS and a proxy.
func TestQuickAckEndsTheDelay(t *testing.T) {
	socket, _ := directPair(t)
	withSocket(socket, func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0) })
	if !delaysAcks(t, socket) {
		t.Fatal("the socket does not delay")
	}
	if QuickAck(&vouched{Conn: tls.Server(&handshakeConn{Conn: &proxied{Conn: socket}}, nil)}); delaysAcks(t, socket) {
		t.Error("it still delays")
	}
}

// TestATLSHandshakeEndsWithAQuickAck: its last message has no answer.
func TestATLSHandshakeEndsWithAQuickAck(t *testing.T) {
	a := newAuthority(t)
	l, err := Open(t.Context(), Spec{Address: "127.0.0.1:0", PrepareTimeout: time.Minute, TLS: certificates(t, Identity{Pair: a.pair("one", "one.test", 2)})})
	a.must(err)
	defer l.Close()
	socket, peer := directPair(t)
	go func() { _ = tls.Client(peer, a.client("one.test")).HandshakeContext(t.Context()) }() // Prepare fails with it
	ready, err := l.Prepare(t.Context(), socket)
	if a.must(err); delaysAcks(t, ready) {
		t.Error("the socket delays")
	}
}
