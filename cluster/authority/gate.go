package authority

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// OperatorProtocol is used by a tool that has a node's cookie. Both ends prove it as in CookieProtocol; the rest of the connection belongs to the caller.
const OperatorProtocol = "warren-operator/1"

// Gate lets in operators who have the cookie. It is safe for concurrent use.
type Gate struct {
	server *Server
	config *tls.Config
}

// NewGate makes a Gate with a self-signed certificate, since a node that was reset has none. The certificate is not trusted: the proofs
// authenticate both ends.
func NewGate(cookie Cookie, logger zerolog.Logger) (*Gate, error) {
	return newGate(cookie, OperatorProtocol, logger)
}

func newGate(cookie Cookie, protocol string, logger zerolog.Logger) (*Gate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{NotBefore: time.Now().Add(-clockSkew), NotAfter: time.Now().Add(Life)}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	s := NewServer(Options{Logger: logger.Sample(&zerolog.BurstSampler{Burst: 20, Period: time.Minute})})
	s.cookieKey = sync.OnceValues(func() ([]byte, error) { return cookie.key(signed) })
	return &Gate{server: s, config: &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol},
		Certificates: []tls.Certificate{{Certificate: [][]byte{signed}, PrivateKey: key}},
	}}, nil
}

// TLS is how connections of OperatorProtocol are secured.
func (g *Gate) TLS() *tls.Config { return g.config }

// Admits reports whether the client has proved the cookie, and was sent this node's proof.
func (g *Gate) Admits(conn *tls.Conn) bool { return g.respond(conn, "an operator", reply{}) }

// respond sends a reply to a client that proves the cookie, and reports whether it did.
func (g *Gate) respond(conn *tls.Conn, who string, told reply) bool {
	over := time.AfterFunc(exchangeTime, func() { _ = conn.Close() })
	defer over.Stop()
	if conn.Handshake() != nil || conn.ConnectionState().NegotiatedProtocol != g.config.NextProtos[0] {
		return false // not logged: nodes keep dialling a stopped node
	}
	r, _, err := g.server.answer(conn, func(conn *tls.Conn, q *question) (_ reply, _ Names, err error) {
		told.Proof, err = g.server.checkProof(conn, q.Proof)
		return told, Names{}, err
	})
	if err != nil {
		g.server.Logger.Warn().Err(err).Stringer("from", conn.RemoteAddr()).Msg(who + " who shows a cookie is refused")
		r = reply{Error: err.Error()}
	}
	return writeMessage(conn, r) == nil && err == nil
}

// Dial returns a connection to the Gate at an address, on which both ends have proved the cookie.
func (c Cookie) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, _, err := c.prove(ctx, address, OperatorProtocol, question{})
	return conn, err
}
