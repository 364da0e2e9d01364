package transport

import (
	"context"
	"net"
	"testing"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/cluster/hosts"
)

// translated is a connection behind a router, which replaces its source.
type translated struct{ net.Conn }

func (translated) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// TestAPeerIsFoundWhereItConnectsFrom although its name leads nowhere, unless that address may be another's.
func TestAPeerIsFoundWhereItConnectsFrom(t *testing.T) {
	direct := func(conn net.Conn) net.Conn { return conn }
	for name, c := range map[string]struct {
		host, ip string // the hosts are malformed, so that no DNS is asked
		link     func(net.Conn) net.Conn
		found    bool
	}{
		"directly":                {"direct..test", "127.0.0.2", direct, true},
		"through a router":        {"routed..test", "127.0.0.2", func(conn net.Conn) net.Conn { return translated{conn} }, false},
		"from the other's own IP": {"tunnelled..test", "127.0.0.1", direct, false},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", c.ip+":0")
			if err != nil {
				t.Skip("loopback has only one address here: ", err)
			}
			h, from := &handler{t: t, heard: make(chan noted, 1<<10)}, net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.ip)}}
			moved := New(Options{Node: 2, Cluster: "c", Handler: h, Logger: zerolog.Nop(), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := from.DialContext(ctx, network, address)
				return c.link(conn), err
			}})
			moved.Listen(l)
			defer moved.Close()
			_, port, _ := net.SplitHostPort(l.Addr().String())
			stayed, address := newNode(t, 1, "c", "127.0.0.1:0"), net.JoinHostPort(c.host, port)
			stayed.Peer(2, "", address)
			moved.Peer(1, "", stayed.address)
			h.wait("found", Raft)
			if err := moved.Send(1, Raft, []byte("x")); err != nil {
				t.Fatal(err)
			}
			stayed.wait("received", Raft)
			if got := hosts.Listens(address); got != c.found {
				t.Fatalf("the peer's name leads to it: %t", got)
			}
			if c.found {
				stayed.wait("found", Raft)
			}
			stayed.Close()
			ceases(t, "the address outlasts the connection", func() bool { return hosts.Listens(address) })
		})
	}
}
