package listen

import (
	"crypto/tls"
	"io"
	"net"
	"path/filepath"
	"testing"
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
