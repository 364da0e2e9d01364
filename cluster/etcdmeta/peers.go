//go:build !noetcd

package etcdmeta

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

// peerPort accepts the connections of other members. etcd's own listener is not used: with TLS it stops accepting for good at the first
// error, such as a brief lack of file descriptors, and it does not limit connections.
type peerPort struct {
	listeners []net.Listener
	server    http.Server
	runs      sync.WaitGroup
}

// listenForPeers removes the peer URLs from a configuration, and listens on them.
func listenForPeers(c *embed.Config, guard func(*net.TCPListener) net.Listener) (*peerPort, error) {
	p := &peerPort{}
	for _, u := range c.ListenPeerUrls {
		l, err := listenAt(&u, c, guard)
		if err != nil {
			p.close()
			return nil, err
		}
		p.listeners = append(p.listeners, timeoutListener{l})
	}
	c.ListenPeerUrls = nil
	return p, nil
}

func listenAt(u *url.URL, c *embed.Config, guard func(*net.TCPListener) net.Listener) (net.Listener, error) {
	l, err := net.Listen("tcp", u.Host)
	if err != nil {
		return nil, err
	}
	if guard != nil {
		l = guard(l.(*net.TCPListener))
	}
	if u.Scheme != "https" {
		return l, nil
	}
	config, err := c.PeerTLSInfo.ServerConfig()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("TLS at %s: %w", u.Host, err), l.Close())
	}
	config.NextProtos = nil // members speak HTTP/1
	return tls.NewListener(l, config), nil
}

// peerReadTime bounds a whole request, which may carry a snapshot. peerCloseTime is how long requests may continue when the member stops.
const (
	peerReadTime  = 5 * time.Minute
	peerCloseTime = time.Second
)

// serve serves peer requests for a member that has started.
func (p *peerPort) serve(e *embed.Etcd) {
	p.server.Handler, p.server.ReadTimeout = etcdhttp.NewPeerHandler(e.GetLogger(), e.Server), peerReadTime
	p.server.ErrorLog = log.New(io.Discard, "", 0) // it would bypass the broker's log
	for _, l := range p.listeners {
		p.runs.Go(func() {
			if err := p.server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				e.GetLogger().Error("other members cannot connect any more: " + err.Error())
			}
		})
	}
}

func (p *peerPort) close() {
	ctx, cancel := context.WithTimeout(context.Background(), peerCloseTime)
	defer cancel()
	if p.server.Shutdown(ctx) != nil {
		_ = p.server.Close()
	}
	p.runs.Wait()
	for _, l := range p.listeners {
		_ = l.Close() // if it was never served
	}
}

// timeoutListener returns connections that fail when a read or write blocks for some seconds, as members expect. That also bounds the
// handshake, which is part of the first Read.
type timeoutListener struct{ net.Listener }

// Accept implements net.Listener.
func (l timeoutListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return timeoutConn{conn}, nil
}

type timeoutConn struct{ net.Conn }

func (c timeoutConn) Read(into []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(rafthttp.ConnReadTimeout)) // if it is closed, Read reports that
	return c.Conn.Read(into)
}

// writePiece is how many bytes have to leave within the timeout. An entry may have megabytes: with one deadline for all of it, a member
// behind a slow link would be sent its beginning again and again.
const writePiece = 16 << 10

func (c timeoutConn) Write(data []byte) (written int, err error) {
	for piece := range slices.Chunk(data, writePiece) {
		_ = c.SetWriteDeadline(time.Now().Add(rafthttp.ConnWriteTimeout))
		n, err := c.Conn.Write(piece)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}
