package broker

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/listen"
	"github.com/warrenmq/warren/broker/management/cluster"
	"github.com/warrenmq/warren/broker/session"
)

// serveAll opens the listeners, those for AMQP first.
func (b *Broker) serveAll(ctx context.Context) error {
	if err := b.listen(ctx); err != nil {
		return err
	}
	b.started.Store(true)
	if err := b.startHTTP(ctx); err != nil {
		return err
	}
	return b.startMetrics(ctx)
}

func (b *Broker) listen(ctx context.Context) (err error) {
	if b.listeners, err = b.open(ctx, "TCP", "TLS (SSL)", b.config.Listeners...); err != nil {
		return err
	}
	for _, l := range b.listeners {
		b.sessions.Go(func() { b.accept(l, func(conn net.Conn) { b.serve(l, conn) }) })
	}
	return nil
}

// open listens on the addresses in specs. plain and secure name the protocol in the log. On error it also returns the listeners opened so far.
func (b *Broker) open(ctx context.Context, plain, secure string, specs ...listen.Spec) (opened []*listen.Listener, err error) {
	for _, spec := range specs {
		l, err := listen.Open(ctx, spec)
		if err != nil {
			return opened, err
		}
		opened = append(opened, l)
		b.config.Logger.Info().Msgf("started %s listener on %s", nameOf(l, plain, secure), l.Addr())
	}
	return opened, nil
}

func nameOf(l *listen.Listener, plain, secure string) string {
	if l.Secure() {
		return secure
	}
	return plain
}

// accept serves each connection on its own goroutine, until the listener is closed.
func (b *Broker) accept(l *listen.Listener, serve func(net.Conn)) {
	for {
		conn, err := l.Accept()
		if err == nil && limits.TakesKept(conn) {
			_ = conn.Close()
			err = errors.New("there are too many: the files that may still be opened are kept for the data")
		}
		switch {
		case err == nil:
			b.sessions.Go(func() { serve(conn) })
		case errors.Is(err, net.ErrClosed):
			return
		default:
			b.config.Logger.Warn().Err(err).Msg("accepting a connection failed")
			b.await(time.After(limits.AcceptPause))
		}
	}
}

// serve runs a client's session until either side closes it.
func (b *Broker) serve(l *listen.Listener, conn net.Conn) {
	env := b.env.Load()
	if wrap := b.config.Wrap; wrap != nil {
		wrapped := wrap(conn)
		if wrapped == nil {
			_ = conn.Close()
			return
		}
		conn = wrapped
	}
	if b.listening.lingering.Load() {
		b.answerCheck(l, conn)
		return
	}
	ready, err := l.Prepare(b.running, listen.Direct(conn, b.buffers()))
	if err != nil {
		env.Logger.Warn().Err(err).Str("peer", conn.RemoteAddr().String()).Msg("connection refused")
		return
	}
	session.New(env, ready).Serve()
}

// buffers returns the bounds of a new connection's buffers in the kernel.
func (b *Broker) buffers() listen.Buffers {
	return listen.Buffers{Receive: &b.budgets.Sockets, Unsent: b.budgets.Unsent()}
}

// Addr returns the address on which AMQP connections are accepted, the first if there are several, or nil if there is none.
func (b *Broker) Addr() net.Addr {
	if len(b.listeners) == 0 {
		return nil
	}
	return b.listeners[0].Addr()
}

// Listener describes an address that the broker listens on: its Protocol (amqp, amqp/ssl, http, https, http/prometheus or
// https/prometheus), its Addr, and with TLS the earliest Expiry of its certificates.
type Listener = cluster.Listener

// Listeners returns the addresses that the broker listens on, those for AMQP first, in the order of the Config.
func (b *Broker) Listeners() (list []Listener) {
	add := func(opened []*listen.Listener, plain, secure string) {
		for _, l := range opened {
			list = append(list, Listener{Protocol: nameOf(l, plain, secure), Addr: l.Addr(), Expiry: l.Expiry()})
		}
	}
	add(b.listeners, "amqp", "amqp/ssl")
	add(b.httpListeners, "http", "https")
	add(b.metricsListeners, "http/prometheus", "https/prometheus")
	return list
}

// shownListeners returns the listeners that the HTTP API shows: also the one for other nodes, which is not the broker's own.
func (b *Broker) shownListeners() []Listener {
	list := b.Listeners()
	if c := b.config.Cluster; c != nil && c.Nodes.Addr != nil {
		list = append(list, Listener{Protocol: "clustering", Addr: c.Nodes.Addr})
	}
	return list
}

// sockets returns all of the broker's listeners.
func (b *Broker) sockets() []*listen.Listener {
	return slices.Concat(b.listeners, b.httpListeners, b.metricsListeners)
}
