package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/credentials"
)

// Door serves connections that are not for messages. A connection selects its door by ALPN, so it never reaches the message service, which
// requires a certificate.
type Door struct {
	// TLS is how such a connection is secured; its NextProtos are the door's name.
	TLS *tls.Config
	// Serve handles the connection, which is closed when Serve returns or the Transport closes.
	Serve func(*tls.Conn)
	// Take replaces Serve for connections that outlive the Transport: they are handed over. It must not block.
	Take func(*tls.Conn)
}

// handshakeTime bounds the TLS handshake with another node.
const handshakeTime = 10 * time.Second

// messageALPN is the ALPN name of connections for messages.
const messageALPN = "h2"

// secured is the listener's TLS: it dispatches connections by ALPN, and logs why one is rejected.
type secured struct {
	credentials.TransportCredentials
	t      *Transport
	config *tls.Config
	logger zerolog.Logger
}

func newSecured(t *Transport) *secured {
	s := &secured{TransportCredentials: credentials.NewTLS(t.TLS), t: t, config: t.TLS.Clone()}
	// Port scans must not flood the log.
	s.logger = t.Logger.Sample(&zerolog.BurstSampler{Burst: 20, Period: time.Minute})
	s.config.NextProtos = []string{messageALPN}
	s.config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if len(hello.SupportedProtos) == 1 {
			if door, ok := t.Doors[hello.SupportedProtos[0]]; ok {
				return door.TLS, nil
			}
		}
		return nil, nil // the default configuration, which requires a certificate
	}
	return s
}

// ServerHandshake implements credentials.TransportCredentials.
func (s *secured) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn := tls.Server(raw, s.config)
	ctx, cancel := context.WithTimeout(s.t.ctx, handshakeTime)
	defer cancel()
	if err := conn.HandshakeContext(ctx); err != nil {
		if !errors.Is(err, io.EOF) { // probes hang up without a word, as does a node that has reached another address of this one first
			s.logger.Warn().Err(err).Stringer("from", raw.RemoteAddr()).Msg("a connection from another node is refused")
		}
		hangUp(raw)
		return nil, nil, err
	}
	state := conn.ConnectionState()
	if door, ok := s.t.Doors[state.NegotiatedProtocol]; ok {
		s.t.runs.Go(func() { s.t.enter(door, conn) })
		return nil, nil, credentials.ErrConnDispatched
	}
	if state.NegotiatedProtocol != messageALPN {
		_ = raw.Close()
		return nil, nil, fmt.Errorf("transport: a connection that does not say what it is for")
	}
	return conn, credentials.TLSInfo{
		State: state, SecurityLevel: credentials.PrivacyAndIntegrity,
	}, nil
}

// hangUp closes a connection so that the other side can still read the reason: its data in flight must not cause a reset.
func hangUp(raw net.Conn) {
	_ = raw.SetDeadline(time.Now().Add(time.Second))
	if c, ok := raw.(interface{ CloseWrite() error }); ok && c.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(raw, 64<<10)) // until the other side closes
	}
	_ = raw.Close()
}

// enter lets a door serve a connection.
func (t *Transport) enter(door Door, conn *tls.Conn) {
	if door.Take != nil {
		_ = conn.SetDeadline(time.Time{}) // clears gRPC's handshake deadline
		door.Take(conn)
		return
	}
	stop := context.AfterFunc(t.ctx, func() { _ = conn.Close() })
	defer stop()
	defer func() { _ = conn.Close() }()
	door.Serve(conn)
}
