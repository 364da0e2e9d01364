package authority

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
)

// Options configure a Server.
type Options struct {
	Dir      Dir
	Identity *Identity
	Life     time.Duration    // of the certificates that it signs; 0: NodeLife
	Now      func() time.Time // nil: time.Now
	Tell     func() Joined    // what a joining node needs to know
	Cookie   Cookie           // by which nodes get a token; "": none do
	Shares   bool             // a node with the cookie may have the authority's key
	Node     string           // this node's name
	Others   func() []string  // addresses of the other nodes, some of which may sign
	Takes    func() error     // fails while the cookie is to yield no token; may be nil
	Logger   zerolog.Logger
}

// Server answers nodes that want a certificate. It is safe for concurrent use.
type Server struct {
	Options
	slots     chan struct{}
	failures  failures
	cookieKey func() ([]byte, error)
}

// slotsMax is how many nodes are answered at a time; further ones are told to retry. A connection takes a slot only once its question has arrived.
const slotsMax = 8

// NewServer makes a Server, which waits to be handed connections.
func NewServer(o Options) *Server {
	o.Life = cmp.Or(o.Life, NodeLife)
	if o.Now == nil {
		o.Now = time.Now
	}
	key := sync.OnceValues(func() ([]byte, error) {
		chain := o.Identity.Certificate().Certificate
		return o.Cookie.key(chain[len(chain)-1])
	})
	return &Server{Options: o, slots: make(chan struct{}, slotsMax), cookieKey: key}
}

// JoinTLS is how connections of JoinProtocol are secured: the client has no certificate yet.
func (s *Server) JoinTLS() *tls.Config {
	c := s.Identity.TLS()
	c.NextProtos, c.ClientAuth = []string{JoinProtocol}, tls.NoClientCert
	return c
}

// RenewTLS is how connections of RenewProtocol are secured.
func (s *Server) RenewTLS() *tls.Config {
	c := s.Identity.TLS()
	c.NextProtos = []string{RenewProtocol}
	return c
}

// ServeJoin serves a node that has a token.
func (s *Server) ServeJoin(conn *tls.Conn) { s.serve(conn, "joins", s.join) }

// ServeRenew serves a node that has a certificate.
func (s *Server) ServeRenew(conn *tls.Conn) { s.serve(conn, "renews its certificate", s.renew) }

func (s *Server) serve(conn *tls.Conn, what string, answer func(*tls.Conn, *question) (reply, Names, error)) {
	over := time.AfterFunc(exchangeTime, func() { _ = conn.Close() })
	defer over.Stop()
	logger := s.Logger.With().Stringer("from", conn.RemoteAddr()).Logger()
	r, names, err := s.answer(conn, answer)
	if err != nil {
		logger.Warn().Err(err).Msgf("a node that %s is refused", what)
		r = reply{Error: err.Error()}
	} else {
		logger.Info().Strs("names", names.all()).Msgf("a node %s", what)
	}
	if err := writeMessage(conn, r); err != nil {
		logger.Warn().Err(err).Msg("a node that wanted a certificate has gone")
	}
}

func (s *Server) answer(conn *tls.Conn, answer func(*tls.Conn, *question) (reply, Names, error)) (r reply, n Names, err error) {
	defer func() {
		if p := recover(); p != nil { //nolint:forbidigo // who asks may be anybody, and must not end the node
			s.Logger.Error().Str("bug", fmt.Sprint(p)).Bytes("stack", debug.Stack()).Msg("a bug ended the answer to a node that wants a certificate")
			err = errors.New("the node that was asked has a bug, and says where in its log")
		}
	}()
	var q question
	if err := readMessage(conn, &q); err != nil {
		return r, n, fmt.Errorf("the question cannot be read: %w", err)
	}
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	default:
		return r, n, errors.New("too many nodes at once: try again")
	}
	return answer(conn, &q)
}

// join signs for a node that has a token. The certificate request is parsed only after the token is verified.
func (s *Server) join(conn *tls.Conn, q *question) (r reply, names Names, err error) {
	now := s.Now()
	from, _ := netip.ParseAddrPort(conn.RemoteAddr().String()) // all unparsable addresses count as one
	if !s.failures.may(from.Addr(), now) {
		return r, names, errors.New("too many wrong tokens came from there: try again in a minute")
	}
	var number [8]byte
	copy(number[:], q.Number)
	if err := s.Dir.checkToken(number, q.Secret, now); err != nil {
		s.failures.note(from.Addr(), now)
		return r, names, err
	}
	request, names, err := parseRequest(q.Request)
	if err != nil {
		return r, names, err
	}
	return s.sign(request.PublicKey, names, now)
}

// renew signs for a node that has a certificate, with the names in that certificate: a node cannot obtain others by asking.
func (s *Server) renew(conn *tls.Conn, q *question) (r reply, names Names, err error) {
	request, _, err := parseRequest(q.Request)
	if err != nil {
		return r, names, err
	}
	shown := conn.ConnectionState().PeerCertificates[0] // the handshake has verified it
	return s.sign(request.PublicKey, Names{DNS: shown.DNSNames, IP: shown.IPAddresses}, s.Now())
}

func (s *Server) sign(key any, names Names, now time.Time) (r reply, _ Names, err error) {
	a, err := s.Dir.Signer()
	if errors.Is(err, ErrNone) {
		return r, names, errors.New("this node cannot sign: ask one that has the authority's key")
	}
	if err != nil {
		return r, names, err
	}
	r.Joined = s.Tell()
	r.Certificate, err = a.sign(key, names, now, s.Life)
	return r, names, err
}

// parseRequest parses a certificate request, and rejects what no genuine node would ask for.
func parseRequest(der []byte) (*x509.CertificateRequest, Names, error) {
	var names Names
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, names, fmt.Errorf("the request cannot be read: %w", err)
	}
	if key, ok := request.PublicKey.(*ecdsa.PublicKey); !ok || key.Curve != elliptic.P256() {
		return nil, names, errors.New("the request is for a key of another kind than ECDSA P-256")
	}
	if err := request.CheckSignature(); err != nil {
		return nil, names, fmt.Errorf("the request is not signed by its key: %w", err)
	}
	names = Names{DNS: request.DNSNames, IP: request.IPAddresses}
	if n := len(names.DNS) + len(names.IP); n == 0 || n > namesMax {
		return nil, names, fmt.Errorf("the request has %d names, and there may be 1 to %d", n, namesMax)
	}
	for _, name := range names.DNS {
		if name == "" || len(name) > 253 || strings.ContainsAny(name, "* ") {
			return nil, names, fmt.Errorf("the request is for %.60q, which is no host", name)
		}
	}
	for _, ip := range names.IP {
		if ip.IsUnspecified() {
			return nil, names, fmt.Errorf("the request is for %s, which is no host", ip)
		}
	}
	return request, names, nil
}

func (n *Names) all() []string {
	list := append([]string{}, n.DNS...)
	for _, ip := range n.IP {
		list = append(list, ip.String())
	}
	return list
}
