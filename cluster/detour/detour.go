// Package detour owns how a node's connections reach etcd: directly, or through another node while the direct route is broken.
//
//  1. Dial connects by the first route that works and is not avoided.
//  2. Silent closes connections on which a request went unanswered. Their route is avoided for a while.
package detour

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
)

// Ways holds the routes to etcd. It is safe for concurrent use.
type Ways struct {
	// Direct connects to an address.
	Direct func(ctx context.Context, address string) (net.Conn, error)
	Now    func() time.Duration
	Logger zerolog.Logger

	mu      sync.Mutex // guards what follows
	helpers Helpers
	conns   map[*conn]struct{}
	avoided map[route]time.Duration // until when
}

// Helpers are the other nodes.
type Helpers interface {
	// Reachable returns the nodes that can be reached.
	Reachable() []uint64
	// Through connects to an address of etcd through one of them.
	Through(ctx context.Context, node uint64, address string) (net.Conn, error)
}

// Help sets the other nodes. Until then there are only direct routes.
func (w *Ways) Help(h Helpers) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.helpers = h
}

// route is how an address is reached: through a node, or directly if node is 0.
type route struct {
	address string
	node    uint64
}

const (
	// connectTime is the connect timeout of a route if there is another to try.
	connectTime = time.Second
	// avoidTime is for how long a failed route is used only as a last resort.
	avoidTime = 10 * time.Second
)

// Dial connects to an address of etcd.
func (w *Ways) Dial(ctx context.Context, address string) (net.Conn, error) {
	var failed []error
	ways := w.order(address)
	for i, way := range ways {
		c, err := w.try(ctx, way, i == len(ways)-1)
		if err == nil {
			return c, nil
		}
		if way.node != 0 {
			// Only the text: gRPC would take a helper's status for etcd's answer, and fail calls at once that are to wait for a connection.
			// etcd's client would repeat some of them in a busy loop.
			err = fmt.Errorf("through node %d: %s", way.node, err.Error())
		}
		failed = append(failed, err)
		if ctx.Err() != nil {
			break
		}
	}
	return nil, errors.Join(failed...)
}

// order returns the routes to an address. Those that are not avoided come first, beginning with the direct one.
func (w *Ways) order(address string) []route {
	w.mu.Lock()
	helpers := w.helpers
	w.mu.Unlock()
	list := []route{{address: address}}
	if helpers != nil {
		for _, node := range helpers.Reachable() {
			list = append(list, route{address, node})
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := w.Now()
	slices.SortStableFunc(list, func(a, b route) int { return cmp.Compare(max(w.avoided[a], now), max(w.avoided[b], now)) })
	return list
}

// try connects by a route, with a short timeout unless it is the last.
func (w *Ways) try(ctx context.Context, way route, last bool) (net.Conn, error) {
	if !last {
		short, cancel := context.WithTimeout(ctx, connectTime)
		defer cancel()
		ctx = short
	}
	raw, err := w.connect(ctx, way)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		if ctx.Err() != nil {
			w.avoid(way)
		}
		return nil, err
	}
	c := &conn{Conn: raw, ways: w, way: way}
	if w.conns == nil {
		w.conns = map[*conn]struct{}{}
	}
	w.conns[c] = struct{}{}
	return c, nil
}

func (w *Ways) connect(ctx context.Context, way route) (net.Conn, error) {
	if way.node == 0 {
		return w.Direct(ctx, way.address)
	}
	w.mu.Lock()
	helpers := w.helpers
	w.mu.Unlock()
	conn, err := helpers.Through(ctx, way.node, way.address)
	if err == nil {
		w.Logger.Warn().Str("etcd", way.address).Uint64("through", way.node).Msg("etcd is reached through another node")
	}
	return conn, err
}

// avoid makes a route a last resort for avoidTime.
func (w *Ways) avoid(way route) {
	if w.avoided == nil {
		w.avoided = map[route]time.Duration{}
	}
	w.avoided[way] = w.Now() + avoidTime
}

// Silent is called when etcd has not answered a request that was sent at the time asked.
func (w *Ways) Silent(asked time.Duration) {
	w.mu.Lock()
	var silent []*conn
	for c := range w.conns {
		if time.Duration(c.said.Load()) >= asked && time.Duration(c.heard.Load()) < asked {
			silent = append(silent, c)
			w.avoid(c.way)
		}
	}
	w.mu.Unlock()
	for _, c := range silent {
		w.Logger.Warn().Str("etcd", c.way.address).Msg("etcd does not answer on a connection: it is closed")
		_ = c.Close()
	}
}

// Leave closes the existing connections after turn has pointed the client to another endpoint. The client would otherwise keep its streams
// on them, and would send no request there by which Silent could detect a stall.
func (w *Ways) Leave(turn func()) {
	w.mu.Lock()
	before := slices.Collect(maps.Keys(w.conns))
	w.mu.Unlock()
	turn()
	for _, c := range before {
		_ = c.Close() // the error does not matter
	}
}

// conn records when it was last written to and read from.
type conn struct {
	net.Conn
	ways        *Ways
	way         route
	said, heard atomic.Int64 // Ways.Now
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.heard.Store(int64(c.ways.Now()))
	}
	return n, err
}

// Write implements net.Conn.
func (c *conn) Write(p []byte) (int, error) {
	c.said.Store(int64(c.ways.Now()))
	return c.Conn.Write(p)
}

// Close implements net.Conn. A route through another node is avoided afterwards: that node connects to its own etcd, which the client may
// have rejected because the certificate lacks the requested name.
func (c *conn) Close() error {
	c.ways.mu.Lock()
	delete(c.ways.conns, c)
	if c.way.node != 0 {
		c.ways.avoid(c.way)
	}
	c.ways.mu.Unlock()
	return c.Conn.Close()
}
