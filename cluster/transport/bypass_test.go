package transport

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

// dialer is how a broken link answers an attempt to connect.
type dialer func(context.Context) (net.Conn, error)

var brokenLinks = map[string]dialer{
	"refused": func(context.Context) (net.Conn, error) { return nil, syscall.ECONNREFUSED },
	"dropped": func(ctx context.Context) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	},
	"taken and closed": func(context.Context) (net.Conn, error) {
		ours, theirs := net.Pipe()
		return ours, theirs.Close()
	},
	"taken and ignored": func(context.Context) (net.Conn, error) {
		ours, _ := net.Pipe()
		return ours, nil
	},
}

// triangle is three nodes. The link from the first to the third can be broken.
type triangle struct {
	first, second, third *node

	mu     sync.Mutex // guards what follows
	broken dialer     // nil: it works
	tried  chan struct{}
}

func newTriangle(t *testing.T, broken dialer) *triangle {
	x := &triangle{second: newNode(t, 2, "c", "127.0.0.1:0"), third: newNode(t, 3, "c", "127.0.0.1:0"), broken: broken, tried: make(chan struct{})}
	h := &handler{t: t, heard: make(chan noted, 1<<16)}
	x.first = &node{handler: h, Transport: New(Options{Node: 1, Cluster: "c", Handler: h, Logger: zerolog.Nop(), Dial: x.dial})}
	t.Cleanup(x.first.Close)
	x.first.Peer(2, "", x.second.address)
	x.first.wait("found", Raft)
	return x
}

func (x *triangle) dial(ctx context.Context, network, address string) (net.Conn, error) {
	x.mu.Lock()
	broken := x.broken
	x.mu.Unlock()
	if broken == nil || address != x.third.address {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	select {
	case x.tried <- struct{}{}:
	default: // nobody counts
	}
	return broken(ctx)
}

func (x *triangle) mend() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.broken = nil
}

// reaches waits for the first node's lane to the third, and sends something there.
func (x *triangle) reaches(t *testing.T, bypassed map[uint64]uint64) {
	t.Helper()
	x.first.wait("found", Raft)
	if got := x.first.Bypassed(); !maps.Equal(got, bypassed) {
		t.Errorf("bypassed are %v, want %v", got, bypassed)
	}
	for size := range 20 {
		if err := x.first.Send(3, Raft, make([]byte, size<<15)); err != nil {
			t.Fatal(err)
		}
	}
	for size := range 20 {
		if got := x.third.wait("received", Raft); got.from != 1 || len(got.data) != size<<15 {
			t.Fatalf("message %d is from node %d, and has %d bytes", size, got.from, len(got.data))
		}
	}
}

// TestABrokenLinkIsBypassed however it is broken, and only for as long as it is.
func TestABrokenLinkIsBypassed(t *testing.T) {
	for name, broken := range brokenLinks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newTriangle(t, broken)
			x.second.Peer(3, "", x.third.address)
			x.second.wait("found", Raft)
			x.first.Peer(3, "", x.third.address)
			x.reaches(t, map[uint64]uint64{3: 2})
			if !x.second.Relays() || x.first.Relays() || x.third.Relays() {
				t.Errorf("the nodes relay: %t, %t, %t; want only the second", x.first.Relays(), x.second.Relays(), x.third.Relays())
			}
			x.mend()
			x.first.wait("lost", Raft)
			x.reaches(t, nil)
			ceases(t, "the second node counts as a relay", x.second.Relays)
		})
	}
}

// TestABypassStaysWhileTheLinkIsBroken though something takes connections there.
func TestABypassStaysWhileTheLinkIsBroken(t *testing.T) {
	t.Parallel()
	x := newTriangle(t, brokenLinks["taken and closed"])
	x.second.Peer(3, "", x.third.address)
	x.first.Peer(3, "", x.third.address)
	x.reaches(t, map[uint64]uint64{3: 2})
	x.staysBypassed(t)
}

// staysBypassed waits until the direct link was tried more often than it takes to end a bypass.
func (x *triangle) staysBypassed(t *testing.T) {
	t.Helper()
	for tries := 0; tries <= 2*mendedAfter; {
		select {
		case <-x.tried:
			tries++
		case n := <-x.first.heard:
			if n.what == "lost" {
				t.Fatal("the bypass has ended")
			}
		case <-time.After(patience):
			t.Fatal("the link is not tried again")
		}
	}
}

// narrow is a link that loses large packets. What is written behind one does not arrive either.
type narrow struct {
	net.Conn
	stuck atomic.Bool
}

func (n *narrow) Write(p []byte) (int, error) {
	if len(p) > 8900 || n.stuck.Load() {
		n.stuck.Store(true)
		return len(p), nil
	}
	return n.Conn.Write(p)
}

// TestALinkThatLosesLargePacketsIsBypassed, though connections open there, and small requests are answered.
func TestALinkThatLosesLargePacketsIsBypassed(t *testing.T) {
	t.Parallel()
	var x *triangle
	x = newTriangle(t, func(ctx context.Context) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", x.third.address)
		return &narrow{Conn: conn}, err
	})
	x.second.Peer(3, "", x.third.address)
	x.second.wait("found", Raft)
	x.first.Peer(3, "", x.third.address)
	x.first.wait("found", Raft)
	if err := x.first.Send(3, Raft, make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	x.first.wait("lost", Raft)
	x.reaches(t, map[uint64]uint64{3: 2})
	x.staysBypassed(t)
	x.mend()
	x.first.wait("lost", Raft)
	x.reaches(t, nil)
}

// TestWhoIsConnectedTo: a node carries connections only to a peer that it hears, and not through yet another.
func TestWhoIsConnectedTo(t *testing.T) {
	x := newTriangle(t, brokenLinks["refused"])
	x.second.Peer(3, "", x.third.address)
	x.second.Peer(4, "", echo(t)) // something listens, and it is no node
	x.first.Peer(3, "", x.third.address)
	x.reaches(t, map[uint64]uint64{3: 2})
	x.mend()
	for _, c := range []struct {
		through *node
		to      string
		want    error
	}{
		{x.second, "4", ErrDropped}, {x.second, "5", ErrUnknownPeer}, {x.second, x.third.address, ErrUnknownPeer}, {x.first, "3", ErrDropped},
	} {
		if _, err := c.through.dialPeer(t.Context(), c.to); !errors.Is(err, c.want) {
			t.Errorf("through node %d to %s: %v, want %v", c.through.Node, c.to, err, c.want)
		}
	}
}

// endedByPeer is a connection whose other end has given it up, over a link that takes nothing more.
type endedByPeer struct{ net.Conn }

func (endedByPeer) Read([]byte) (int, error) { return 0, io.EOF }

// TestSilenceEndsAWriteThatIsStuck, whichever end notices it: under load there always is one, and the peer would be lost twice as late.
func TestSilenceEndsAWriteThatIsStuck(t *testing.T) {
	for want, link := range map[error]func(net.Conn) net.Conn{
		os.ErrDeadlineExceeded: func(c net.Conn) net.Conn { return c },
		io.EOF:                 func(c net.Conn) net.Conn { return endedByPeer{c} },
	} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			defer theirs.Close()
			conn, written := &idleTimeoutConn{link(ours), time.Second}, make(chan error, 1)
			go func() {
				_, err := conn.Write([]byte("x"))
				written <- err
			}()
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, want) {
				t.Errorf("reading: %v, want %v", err, want)
			}
			if synctest.Wait(); len(written) == 0 {
				t.Errorf("after %v the write still waits", want)
			}
		})
	}
}
