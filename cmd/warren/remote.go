package main

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/cluster/authority"
	"github.com/warrenmq/warren/cluster/transport"
)

// remote is the way of operators on other machines to what the control socket serves: through the cluster's port, by the cookie. It is a
// net.Listener of those who have proved it. Their connections outlive the broker, which they may stop and start.
type remote struct {
	logger   zerolog.Logger
	admitted chan net.Conn
	open     context.Context // ends with Close
	close    context.CancelFunc
	entering chan struct{} // a place for each who has not been admitted yet; who finds none is hung up on
	runs     sync.WaitGroup

	// owner: program.run
	gate    *authority.Gate // of the broker that started last; nil: it admits nobody
	address string          // the cluster port of that one
	standIn net.Listener    // there, unless a node of a cluster listens itself
}

// Bounds for those who come in.
const (
	enteringMax = 64
	enterTime   = 20 * time.Second
)

func newRemote(logger zerolog.Logger) *remote {
	r := &remote{logger: logger, admitted: make(chan net.Conn), entering: make(chan struct{}, enteringMax)}
	r.open, r.close = context.WithCancel(context.Background())
	return r
}

// admitBy lets in who has a cookie at an address from now on; "" admits nobody.
func (r *remote) admitBy(cookie authority.Cookie, address string) (err error) {
	r.release()
	defer r.hold()
	r.gate, r.address = nil, address
	if cookie != "" {
		r.gate, err = authority.NewGate(cookie, r.logger)
	}
	return err
}

// addDoor lets operators in through the listener of a broker that runs.
func (r *remote) addDoor(doors map[string]transport.Door) {
	if gate := r.gate; gate != nil {
		doors[authority.OperatorProtocol] = transport.Door{TLS: gate.TLS(), Take: func(conn *tls.Conn) { r.enter(gate, conn) }}
	}
}

// hold listens for operators alone, until release.
func (r *remote) hold() {
	gate := r.gate
	if gate == nil || r.standIn != nil {
		return
	}
	l, err := net.Listen("tcp", r.address)
	if err != nil {
		r.logger.Warn().Err(err).Msg("no node or tool can reach this one by the cookie: RABBITMQ_DIST_PORT names another port")
		return
	}
	r.standIn = l
	r.runs.Go(func() {
		for {
			conn, err := limits.Accept(l)
			if err != nil {
				return
			}
			r.enter(gate, tls.Server(conn, gate.TLS()))
		}
	})
}

// release frees the port for a broker.
func (r *remote) release() {
	if r.standIn != nil {
		_ = r.standIn.Close() // the broker will say if the port is not free
		r.standIn = nil
	}
}

// enter hands a connection to Accept if it proves the cookie, and does not wait for that.
func (r *remote) enter(gate *authority.Gate, conn *tls.Conn) {
	select {
	case r.entering <- struct{}{}:
	default:
		_ = conn.NetConn().Close()
		return
	}
	r.runs.Go(func() {
		defer func() { <-r.entering }()
		defer context.AfterFunc(r.open, func() { _ = conn.NetConn().Close() })() // a stranger does not delay the end of the process
		if !gate.Admits(conn) || !r.handOn(conn) {
			_ = conn.Close()
		}
	})
}

func (r *remote) handOn(conn *tls.Conn) bool {
	select {
	case r.admitted <- struct{ net.Conn }{conn}: // net/http hangs up on TLS with a protocol that it does not know
		r.logger.Info().Stringer("from", conn.RemoteAddr()).Msg("an operator has shown the cookie")
		return true
	case <-r.open.Done():
	case <-time.After(enterTime): // the first start takes long
	}
	return false
}

// Accept implements net.Listener.
func (r *remote) Accept() (net.Conn, error) {
	select {
	case conn := <-r.admitted:
		return conn, nil
	case <-r.open.Done():
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (r *remote) Addr() net.Addr { return &net.TCPAddr{} }

// Close implements net.Listener.
func (r *remote) Close() error {
	r.close()
	return nil
}

// end waits for all who were coming in. No broker runs any more.
func (r *remote) end() error {
	r.release()
	defer r.runs.Wait()
	return r.Close()
}

// guardRemote returns those who come over the network no more than operators of other nodes have.
func guardRemote(next http.Handler) http.Handler {
	limited := atHome(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, local := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr); local {
			next.ServeHTTP(w, r)
		} else {
			limited.ServeHTTP(w, r)
		}
	})
}
