package journal

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/hosts"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

const (
	// syslogPatience bounds connecting, and each write.
	syslogPatience = 10 * time.Second
	// syslogPause is the time between two attempts to reach the server.
	syslogPause = time.Second
	// datagramMax is the length at which a message over UDP is cut off.
	datagramMax = 65_000
)

// syslogServer sends messages to a syslog server. Write waits while the server is away, so that the outlet in front of it keeps the later
// messages meanwhile. owner: that outlet, except for Close
type syslogServer struct {
	host   string
	stream bool // TCP or TLS
	dial   func(context.Context) (net.Conn, error)
	report func(error)

	open     context.Context
	close    context.CancelFunc
	conn     net.Conn // nil: not connected
	reported atomic.Pointer[time.Time]
}

// newSyslogServer reads the settings. It connects for the first message.
func newSyslogServer(v *settings.Values) (*syslogServer, error) {
	s := &syslogServer{host: cmp.Or(v.Text("log.syslog.ip"), v.Text("log.syslog.host")), stream: v.Text("log.syslog.transport") != "udp"}
	address, transport := net.JoinHostPort(s.host, v.Text("log.syslog.port")), v.Text("log.syslog.transport")
	s.dial = func(ctx context.Context) (net.Conn, error) { return hosts.Dial(ctx, transport, address) }
	if transport == "tls" {
		config, err := configure.ClientTLS(v, "log.syslog.ssl_options")
		if err != nil {
			return nil, err
		}
		dialer := &tls.Dialer{Config: config}
		s.dial = func(ctx context.Context) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", address) }
	}
	s.report = func(err error) {
		fmt.Fprintf(os.Stderr, "warren: the syslog server %s does not take the log: %v\n", address, err)
	}
	s.open, s.close = context.WithCancel(context.Background())
	return s, nil
}

// Write implements io.Writer, for one message. It fails only after Close.
func (s *syslogServer) Write(message []byte) (int, error) {
	framed := message[:min(len(message), datagramMax)]
	if s.stream {
		framed = fmt.Appendf(nil, "%d %s", len(message), message) // octet counting: RFC 6587, 3.4.1
	}
	if s.conn != nil && s.send(framed) == nil {
		return len(message), nil
	}
	for {
		err := s.connect()
		if err == nil {
			err = s.send(framed)
		}
		if err == nil {
			return len(message), nil
		}
		s.fail(err)
		select {
		case <-s.open.Done():
			return 0, err
		case <-time.After(syslogPause):
		}
	}
}

func (s *syslogServer) connect() error {
	ctx, cancel := context.WithTimeout(s.open, syslogPatience)
	defer cancel()
	conn, err := s.dial(ctx)
	if err != nil {
		return err
	}
	s.conn = conn
	go s.awaitEnd(conn)
	return nil
}

// awaitEnd closes a connection as soon as the server has. Otherwise the next message would be written into it, and lost.
func (s *syslogServer) awaitEnd(conn net.Conn) {
	defer conn.Close()
	defer context.AfterFunc(s.open, func() { _ = conn.Close() })()
	if _, err := io.Copy(io.Discard, conn); err != nil && !errors.Is(err, net.ErrClosed) { // such as a refused certificate, or a closed port of UDP
		s.fail(err)
	}
}

func (s *syslogServer) send(framed []byte) error {
	err := s.conn.SetWriteDeadline(time.Now().Add(syslogPatience))
	if err == nil {
		_, err = s.conn.Write(framed)
	}
	if err != nil {
		_, s.conn = s.conn.Close(), nil
	}
	return err
}

// reportEvery is the least time between two reports of a failure.
const reportEvery = 10 * time.Minute

// fail reports an error, unless one was reported recently. From any goroutine.
func (s *syslogServer) fail(err error) {
	last := s.reported.Load()
	if s.open.Err() == nil && (last == nil || time.Since(*last) >= reportEvery) && s.reported.CompareAndSwap(last, new(time.Now())) {
		s.report(err)
	}
}

// Close ends the connection, and a Write that waits.
func (s *syslogServer) Close() { s.close() }
