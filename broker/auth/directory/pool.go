package directory

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/warrenmq/warren/broker/auth"
)

// pool keeps idle connections to the servers. places limits the connections in use; further callers wait.
type pool struct {
	config *Config
	places chan struct{}

	mu    sync.Mutex
	idle  []*idle
	first int // the index of the server to try first, until the time below
	until time.Time
}

// passOverTime is how long a server that left a request or a new connection unanswered is tried last.
const passOverTime = 5 * time.Minute

// link is a connection with the index of its server.
type link struct {
	*ldap.Conn
	server int
}

// idle is an unused connection with the timer that closes it.
type idle struct {
	conn *link
	end  *time.Timer
}

func newPool(c *Config) *pool { return &pool{config: c, places: make(chan struct{}, c.Connections)} }

// use runs do on a connection. After a network error on a pooled connection it retries on the next, and finally on a new one.
func (p *pool) use(ctx context.Context, do func(*ldap.Conn) error) error {
	select {
	case p.places <- struct{}{}:
	case <-ctx.Done():
		return errors.New("all connections to the LDAP servers are taken")
	}
	defer func() { <-p.places }()
	for conn := p.take(); conn != nil; conn = p.take() {
		err := p.run(ctx, conn, do)
		if !broke(conn.Conn, err) || ctx.Err() != nil {
			return err
		}
	}
	conn, err := p.connect(ctx)
	if err != nil {
		return err
	}
	return p.run(ctx, conn, do)
}

// broke reports whether a request failed with its connection. A reset during a request has no error code, but closes the connection.
func broke(conn *ldap.Conn, err error) bool {
	return ldap.IsErrorWithCode(err, ldap.ErrorNetwork) || err != nil && !errors.Is(err, auth.ErrRefused) && conn.IsClosing()
}

// run calls do on a connection, closing that if the context ends, and returns it to the pool if it is still usable.
func (p *pool) run(ctx context.Context, conn *link, do func(*ldap.Conn) error) error {
	conn.SetTimeout(p.config.Timeout)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err := do(conn.Conn)
	timedOut := ldap.IsErrorWithCode(err, ldap.ErrorNetwork) && !conn.IsClosing()
	if timedOut || err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		p.passOver(conn.server)
	}
	if !stop() || conn.IsClosing() || ldap.IsErrorWithCode(err, ldap.ErrorNetwork) {
		_ = conn.Close()
		return err
	}
	p.put(conn)
	return err
}

// passOver drops the idle connections to a server that does not answer, and has it tried last: it may hang and still accept connections.
func (p *pool) passOver(server int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.first, p.until = server+1, time.Now().Add(passOverTime)
	p.idle = slices.DeleteFunc(p.idle, func(i *idle) bool {
		if i.conn.server != server {
			return false
		}
		i.end.Reset(0)
		return true
	})
}

func (p *pool) firstServer() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().After(p.until) {
		return 0
	}
	return p.first
}

func (p *pool) take() *link {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.idle) > 0 {
		last := p.idle[len(p.idle)-1]
		p.idle = p.idle[:len(p.idle)-1]
		if last.end.Stop() && !last.conn.IsClosing() {
			return last.conn
		}
	}
	return nil
}

func (p *pool) put(conn *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, &idle{conn, time.AfterFunc(p.config.IdleTimeout, func() { _ = conn.Close() })})
}

// connect tries the servers in order until one is reachable. Each gets an equal share of the remaining time.
func (p *pool) connect(ctx context.Context) (*link, error) {
	end, _ := ctx.Deadline()
	if limit := time.Now().Add(p.config.Timeout); end.IsZero() || limit.Before(end) {
		end = limit
	}
	var failed error
	first := p.firstServer()
	for i := range p.config.Servers {
		index := (first + i) % len(p.config.Servers)
		server := p.config.Servers[index]
		until := time.Now().Add(time.Until(end) / time.Duration(len(p.config.Servers)-i))
		conn, err := p.dial(ctx, server, until)
		if err == nil {
			return &link{conn, index}, nil
		}
		if !time.Now().Before(until) {
			p.passOver(index)
		}
		failed = errors.Join(failed, fmt.Errorf("the LDAP server %s: %w", server, err))
	}
	return nil, cmp.Or(failed, errors.New("no LDAP server is configured (auth_ldap.servers.1)"))
}

func (p *pool) dial(ctx context.Context, server string, end time.Time) (*ldap.Conn, error) {
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	var dialer net.Dialer
	socket, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(server, strconv.Itoa(p.config.Port)))
	if err != nil {
		return nil, err
	}
	if err := socket.SetDeadline(end); err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if p.config.TLS != nil {
		config = p.config.TLS.Clone()
	}
	config.ServerName = cmp.Or(config.ServerName, server)
	conn, err := p.begin(ctx, socket, config)
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	return conn, socket.SetDeadline(time.Time{})
}

// begin starts LDAP on a socket, with TLS if configured. It never falls back to plain text.
func (p *pool) begin(ctx context.Context, socket net.Conn, config *tls.Config) (*ldap.Conn, error) {
	if p.config.Secure {
		secure := tls.Client(socket, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return nil, err
		}
		socket = secure
	}
	conn := ldap.NewConn(socket, p.config.Secure)
	conn.Start()
	if p.config.StartTLS && !p.config.Secure {
		if err := conn.StartTLS(config); err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("StartTLS: %w", err)
		}
	}
	return conn, nil
}
