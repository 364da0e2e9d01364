package transport

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"testing"
)

// echo gives the address of somebody who says what he hears, until nothing more comes.
func echo(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(conn, conn)
				conn.Close()
			}()
		}
	}()
	return l.Addr().String()
}

// TestAConnectionThroughAnother carries bytes both ways, and ends on both sides. Who does not relay connections says so.
func TestAConnectionThroughAnother(t *testing.T) {
	a, b := newNode(t, 1, "c", "127.0.0.1:0"), newNode(t, 2, "c", "127.0.0.1:0")
	a.Peer(2, "", b.address)
	a.wait("found", Raft)
	if _, err := a.Through(t.Context(), 2, "there"); err == nil || !strings.Contains(err.Error(), "does not relay connections") {
		t.Errorf("through a node that does not relay connections: %v", err)
	}

	c, at := newNode(t, 3, "c", "127.0.0.1:0"), echo(t)
	ended := make(chan struct{}, 10)
	c.Connect = func(_ context.Context, address string) (net.Conn, error) {
		if address != "there" {
			return nil, io.ErrNoProgress
		}
		conn, err := net.Dial("tcp", at)
		return ending{conn, ended}, err
	}
	a.Peer(3, "", c.address)
	a.wait("found", Raft)
	if _, err := a.Through(t.Context(), 3, "elsewhere"); err == nil || !strings.Contains(err.Error(), io.ErrNoProgress.Error()) {
		t.Errorf("to where the peer does not connect: %v", err)
	}
	conn, err := a.Through(t.Context(), 3, "there")
	if err != nil {
		t.Fatal(err)
	}
	sent := bytes.Repeat([]byte("0123456789"), 100_000)
	go func() { _, _ = conn.Write(sent) }()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("what came back is something else, %v", err)
	}
	conn.Close()
	<-ended
	conn, err = a.Through(t.Context(), 3, "there")
	if err != nil {
		t.Fatal(err)
	}
	c.Transport.Close()
	if _, err := conn.Read(got); err == nil {
		t.Error("the connection goes on without the peer")
	}
}

// ending tells when a connection is closed.
type ending struct {
	net.Conn
	over chan struct{}
}

func (e ending) Close() error {
	select {
	case e.over <- struct{}{}:
	default:
	}
	return e.Conn.Close()
}
