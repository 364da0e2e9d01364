package session

import (
	"net"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestAHealthCheckIsNoLostConnection: balancers end theirs with a reset, every second.
func TestAHealthCheckIsNoLostConnection(t *testing.T) {
	for name, c := range map[string]struct {
		talk     func(net.Conn) error
		warnings int64
	}{
		"a check of the port": {func(net.Conn) error { return nil }, 0},
		"a check of AMQP": {func(conn net.Conn) error {
			conn.Write([]byte(HealthCheck))
			_, err := conn.Read(make([]byte, 1))
			return err
		}, 0},
		"a client": {func(conn net.Conn) error {
			_, err := amqp.Open(conn, amqp.Config{SASL: []amqp.Authentication{&amqp.PlainAuth{Username: "guest", Password: "guest"}}, Vhost: "/"})
			return err
		}, 1},
	} {
		n := newSilentNode(t)
		conn, ended := n.serveOne()
		if err := c.talk(conn); err != nil {
			t.Fatal(name, err)
		}
		conn.SetLinger(0)
		conn.Close()
		<-ended
		if got := n.losses.Load(); got != c.warnings {
			t.Errorf("%s: %d warnings, want %d", name, got, c.warnings)
		}
	}
}

// serveOne returns a TCP connection to a new session, and a channel that is closed when the session has ended.
func (n *node) serveOne() (*net.TCPConn, <-chan struct{}) {
	n.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	defer l.Close()
	client, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		n.t.Fatal(err)
	}
	server, err := l.Accept()
	if err != nil {
		n.t.Fatal(err)
	}
	s := New(n.env, server)
	go s.Serve()
	return client, s.ended
}
