package authority

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// CookieProtocol is used by a node that has the cluster's cookie and asks for a token. It presents no certificate, but sends a proof in the question.
const CookieProtocol = "warren-cookie/1"

// Cookie is a secret that an operator gives to all nodes. It never crosses the network.
type Cookie string

// Minimum requirements for a cookie. Erlang generates one of twenty capital letters.
const (
	cookieLenLeast      = 20
	cookieDistinctLeast = 8
)

// weakCookieParts are parts of cookies that appear in manuals and examples, or are typed without thought.
var weakCookieParts = []string{
	"cookie", "secret", "password", "changeme", "rabbit", "warren", "erlang", "abcdefgh", "12345678", "qwertyui", "swqokodsqalrpclnmeqg",
}

// Check refuses a cookie that can be guessed.
func (c Cookie) Check() error {
	lower := strings.ToLower(string(c))
	distinct := slices.Compact(slices.Sorted(slices.Values([]rune(lower))))
	if len(c) < cookieLenLeast || len(distinct) < cookieDistinctLeast ||
		slices.ContainsFunc(weakCookieParts, func(part string) bool { return strings.Contains(lower, part) }) {
		return fmt.Errorf("the cookie can be guessed: give all nodes one of %d or more random characters, such as openssl rand -hex 20 prints", cookieLenLeast)
	}
	return nil
}

// cookieRounds makes each guess expensive for an attacker who has seen a proof. Both ends must compute the rounds within exchangeTime, even
// on a busy machine.
const cookieRounds = 50_000

// key derives the key for proofs from the cookie, salted with the authority's certificate.
func (c Cookie) key(authority []byte) ([]byte, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	salt := sha256.Sum256(authority)
	return pbkdf2.Key(sha256.New, string(c), salt[:], cookieRounds, sha256.Size)
}

// proofs returns the proof of each end of a connection. They are bound to its TLS session, so a man in the middle cannot relay them.
func proofs(conn *tls.Conn, key []byte) (asking, answering []byte, err error) {
	state := conn.ConnectionState()
	session, err := state.ExportKeyingMaterial("EXPORTER-"+CookieProtocol, nil, sha256.Size)
	of := func(end byte) []byte {
		mac := hmac.New(sha256.New, key)
		mac.Write(append([]byte{end}, session...))
		return mac.Sum(nil)
	}
	return of('q'), of('a'), err
}

// Token gets a token from the node at an address, which must have the same cookie and, unless name is "", that name. It also returns the
// address to join at: a node that cannot sign names others, which are asked in turn.
func (c Cookie) Token(ctx context.Context, address, name string) (t Token, signer string, err error) {
	r, signer, err := c.findSigner(ctx, address, name, question{})
	if err != nil {
		return t, "", err
	}
	t, err = ParseToken(r.Token)
	return t, signer, err
}

// Name returns the name of the node at an address, which must have the same cookie.
func (c Cookie) Name(ctx context.Context, address string) (string, error) {
	r, err := c.ask(ctx, address, question{})
	return r.Node, err
}

// findSigner returns the answer of a node that signs, and its address.
func (c Cookie) findSigner(ctx context.Context, address, name string, q question) (r reply, signer string, err error) {
	if r, err = c.ask(ctx, address, q); err != nil {
		return r, "", err
	}
	if name != "" && r.Node != name {
		return r, "", fmt.Errorf("the node at %s is called %s, not %s", address, r.Node, name)
	}
	if r.Waiting != nil {
		return r, "", fmt.Errorf("the node at %s is in no cluster yet: it waits for its peers", address)
	}
	err = fmt.Errorf("%s cannot sign, and no node that can has answered", address)
	for others := r.Others; r.Token == ""; others = others[1:] {
		if len(others) == 0 {
			return r, "", err
		}
		var refused error
		address = others[0]
		r, refused = c.ask(ctx, address, q)
		err = errors.Join(err, refused)
	}
	return r, address, nil
}

func (c Cookie) ask(ctx context.Context, address string, q question) (reply, error) {
	conn, r, err := c.prove(ctx, address, CookieProtocol, q)
	if err == nil {
		_ = conn.Close()
	}
	return r, err
}

// prove returns a connection on which both ends have proved that they have the cookie. The client proves it first, so that a node reveals
// nothing from which strangers could guess it.
func (c Cookie) prove(ctx context.Context, address, protocol string, q question) (net.Conn, reply, error) {
	if err := c.Check(); err != nil {
		return nil, reply{}, err
	}
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{protocol},
		InsecureSkipVerify: true, //nolint:gosec // the proof in the answer verifies who is at the other end of this connection
	}
	var expected []byte
	conn, r, err := dialAndAsk(ctx, address, config, func(conn *tls.Conn) (*question, error) {
		chain := conn.ConnectionState().PeerCertificates
		key, err := c.key(chain[len(chain)-1].Raw)
		if err != nil {
			return nil, err
		}
		q.Proof, expected, err = proofs(conn, key)
		return &q, err
	})
	if err != nil {
		return nil, reply{}, err
	}
	if !hmac.Equal(r.Proof, expected) {
		_ = conn.Close()
		return nil, reply{}, fmt.Errorf("who answers at %s does not have the cookie", address)
	}
	return conn, r, nil
}

// CookieTLS is how connections of CookieProtocol are secured.
func (s *Server) CookieTLS() *tls.Config {
	c := s.JoinTLS()
	c.NextProtos = []string{CookieProtocol}
	return c
}

// ServeCookie serves a connection of CookieProtocol.
func (s *Server) ServeCookie(conn *tls.Conn) { s.serve(conn, "shows a cookie", s.giveToken) }

// errCookie does not tell a stranger whether this node has a cookie at all.
var errCookie = errors.New("this node has another cookie, or none that lets nodes in")

// cookieTokenLife is long enough for a node to leave its cluster and come back with the token.
const cookieTokenLife = 10 * time.Minute

func (s *Server) giveToken(conn *tls.Conn, q *question) (r reply, names Names, err error) {
	if r.Proof, err = s.checkProof(conn, q.Proof); err != nil {
		return r, names, err
	}
	if s.Takes != nil {
		if err := s.Takes(); err != nil {
			return r, names, err
		}
	}
	r.Node = s.Node
	a, err := s.Dir.Signer()
	if errors.Is(err, ErrNone) {
		r.Others = s.Others()
		return r, names, nil
	}
	if err != nil {
		return r, names, err
	}
	if q.Signs && s.Shares {
		if r.Authority, err = encodePEM(a.key, a.certificate.Raw); err != nil {
			return r, names, err
		}
	}
	t, err := s.Dir.NewToken(a, s.Now(), cookieTokenLife)
	r.Token = t.String()
	return r, names, err
}

// checkProof verifies the client's proof, and returns this node's.
func (s *Server) checkProof(conn *tls.Conn, shown []byte) ([]byte, error) {
	now := s.Now()
	from, _ := netip.ParseAddrPort(conn.RemoteAddr().String()) // all unparsable addresses count as one
	if !s.failures.may(from.Addr(), now) {
		return nil, errors.New("too many wrong cookies came from there: try again in a minute")
	}
	if key, err := s.cookieKey(); err == nil {
		if expected, own, err := proofs(conn, key); err == nil && hmac.Equal(shown, expected) {
			return own, nil
		}
	}
	s.failures.note(from.Addr(), now)
	return nil, errCookie
}
