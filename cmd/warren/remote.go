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

// remote gives operators on other machines access to what the control socket serves, through the cluster port and by the cookie. It is a
// net.Listener for connections that have proved the cookie. They outlive the broker, which they may stop and start.
type remote struct {
	logger   zerolog.Logger
	admitted chan net.Conn
	open     context.Context // ends with Close
	close    context.CancelFunc
	entering chan struct{} // a slot for each connection not yet admitted; without a slot it is closed
	runs     sync.WaitGroup

	// owner: program.run
	gate    *authority.Gate // of the last started broker; nil: it admits no one
	address string          // that broker's cluster port
	standIn net.Listener    // listens there, unless a cluster node does so itself
}

// Limits for connections that are not yet admitted.
const (
	enteringMax = 64
	enterTime   = 20 * time.Second
)

func newRemote(logger zerolog.Logger) *remote {
	r := &remote{logger: logger, admitted: make(chan net.Conn), entering: make(chan struct{}, enteringMax)}
	r.open, r.close = context.WithCancel(context.Background())
	return r
}

// admitBy sets the cookie that admits operators, and the address to listen on; "" admits no one.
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

// hold listens on the cluster port for operators only, until release.
func (r *remote) hold() {
	gate := r.gate
	if gate == nil || r.standIn != nil {
		return
	}
	l, err := net.Listen("tcp", r.address)
	if err != nil {
		r.logger.Warn().Err(err).Msg("no node or tool can reach this one by the cookie: choose another address with " +
			"distribution.listener.interface and RABBITMQ_DIST_PORT, or with cluster_listen if that is set")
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
		_ = r.standIn.Close() // the broker reports it if the port is not free
		r.standIn = nil
	}
}

// enter passes a connection to Accept if it proves the cookie. It does not block.
func (r *remote) enter(gate *authority.Gate, conn *tls.Conn) {
	select {
	case r.entering <- struct{}{}:
	default:
		_ = conn.NetConn().Close()
		return
	}
	r.runs.Go(func() {
		defer func() { <-r.entering }()
		defer context.AfterFunc(r.open, func() { _ = conn.NetConn().Close() })() // a stranger must not delay the exit
		if !gate.Admits(conn) || !r.handOn(conn) {
			_ = conn.Close()
		}
	})
}

func (r *remote) handOn(conn *tls.Conn) bool {
	select {
	case r.admitted <- struct{ net.Conn }{conn}: // hides the TLS: net/http closes connections with an unknown ALPN name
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

// end closes r and waits for pending admissions. It is called when no broker runs.
func (r *remote) end() error {
	r.release()
	defer r.runs.Wait()
	return r.Close()
}

// guardRemote gives network clients no more rights than operators of other nodes have.
func guardRemote(next http.Handler) http.Handler {
	limited := denyLocalOnly(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, local := r.Context().Value(http.LocalAddrContextKey).(*net.UnixAddr); local {
			next.ServeHTTP(w, r)
		} else {
			limited.ServeHTTP(w, r)
		}
	})
}
