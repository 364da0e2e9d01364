// Package auth implements authentication and authorisation: SASL mechanisms, password hashes, the chain of back ends, and the one Authorize
// that both AMQP and HTTP call.
//
//  1. Login takes a SASL mechanism and response and returns a Principal or an error; Request does the same for HTTP.
//  2. Both try the chain of back ends (Step), of which Internal is one, until one accepts the user.
//  3. Principal.Authorize and AuthorizeTopic reject, with RabbitMQ's texts, whatever the permissions in the given Catalog, or the back end,
//     do not allow. Nothing from the Catalog is cached: a revoked permission takes effect at the next check. What a back end allows is
//     cached as described at rights.
package auth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/topology"
	"github.com/warrenmq/warren/protocol"
)

// Authority authenticates users.
type Authority struct {
	// Catalog returns the newest metadata.
	Catalog func() *topology.Catalog
	// CatchUp waits until the Catalog has the changes that were made on other nodes. It may be nil.
	CatchUp func(context.Context) error
	// Chain lists the back ends in the order they are tried, WebChain those for HTTP requests. An empty Chain means Internal; an empty
	// WebChain means Chain.
	Chain, WebChain []Step
	// Patience is the timeout for all back end queries of one login together, and for each later query. Default 8 s.
	Patience time.Duration
	// Remember is how long a connection relies on a back end's permission before asking again. Default 15 s.
	Remember time.Duration
	// Anonymous and AnonymousPassword are what the mechanism ANONYMOUS logs in with; without a user, or with "none", the mechanism is off.
	Anonymous, AnonymousPassword string
	// Allowed are the mechanisms that may be used. nil: all but EXTERNAL.
	Allowed []string
	// CertificateName returns the user name for a certificate, for the mechanism EXTERNAL. Default: DistinguishedName.
	CertificateName func(*x509.Certificate) (string, error)
	// WebCertificate rejects a verified certificate that must not log in over HTTP; with ErrNoCredentials it is ignored. nil: all may.
	WebCertificate func(shown []*x509.Certificate) error
	// WithoutBasic rejects HTTP basic authentication, except for the operator.
	WithoutBasic bool
	// Validate rejects a new password that is too weak. nil: all are accepted.
	Validate func(password string) error
	// Opened are the system exchanges that non-administrators may read from.
	Opened Opened
	// Audit records logins.
	Audit  *audit.Log
	Logger zerolog.Logger

	overAMQP     attempts
	overWeb      attempts
	algorithm    atomic.Pointer[string]
	loopbackOnly atomic.Pointer[[]string]
	forgotten    atomic.Pointer[time.Time] // grants requested before this are stale
	forgets      atomic.Uint64             // calls of Forget
	outage       atomic.Pointer[outage]
	cache        cache
	throttle     throttle
	tickets      sync.Map // principals by ticket: lets a logged-in user open an in-process connection
	operatorOnce sync.Once
	operatorKey  string

	backgroundMu sync.Mutex // guards what follows: background queries
	asking       int
	reviews      []review
	reviewers    int
	quiet        time.Time // unanswered background queries are not logged until then
	closed       bool
	work         context.Context
	stop         context.CancelFunc
	running      sync.WaitGroup
}

// SetLoopbackOnly sets the users that may connect only from this machine.
func (a *Authority) SetLoopbackOnly(users []string) { a.loopbackOnly.Store(new(slices.Clone(users))) }

// SetAlgorithm sets the hashing algorithm for new passwords.
func (a *Authority) SetAlgorithm(name string) { a.algorithm.Store(&name) }

// Algorithm returns the hashing algorithm for new passwords, Default if none is set.
func (a *Authority) Algorithm() string {
	if name := a.algorithm.Load(); name != nil {
		return *name
	}
	return Default
}

// SetLimits sets the limits on failed logins. By default there are none.
func (a *Authority) SetLimits(l Limits) { a.throttle.set(l) }

// Login errors.
var (
	// ErrMechanism is returned for a SASL mechanism that is not offered.
	ErrMechanism = errors.New("authentication mechanism")
	// ErrResponse is returned for a SASL response that is malformed.
	ErrResponse = errors.New("malformed authentication response")
	// ErrRefused is returned for invalid credentials.
	ErrRefused = errors.New("invalid credentials")
	// ErrLoopback is returned when a loopback-only user connects remotely.
	ErrLoopback = errors.New("can only connect via localhost")
	// ErrThrottled is an ErrRefused returned without checking the credentials, after too many failed logins.
	ErrThrottled = fmt.Errorf("%w: too many failed logins", ErrRefused)
	// ErrUnanswered is returned when a back end that might know the user does not answer.
	ErrUnanswered = errors.New("the login could not be checked")
)

// External is the SASL mechanism for client certificates.
const External = "EXTERNAL"

// Mechanisms are the supported SASL mechanisms, in the order in which they are offered.
var Mechanisms = []string{"PLAIN", "AMQPLAIN", "ANONYMOUS", External}

// Offers reports whether clients may use a mechanism. EXTERNAL must be listed in Allowed, and is only for TLS connections.
func (a *Authority) Offers(mechanism string) bool {
	switch {
	case !slices.Contains(Mechanisms, mechanism), mechanism == "ANONYMOUS" && (a.Anonymous == "" || a.Anonymous == "none"):
		return false
	case a.Allowed == nil:
		return mechanism != External
	}
	return slices.Contains(a.Allowed, mechanism)
}

// Mechanisms are the SASL mechanisms on offer, as connection.start lists them.
func (a *Authority) Mechanisms(secure bool) string {
	offered := slices.DeleteFunc(slices.Clone(Mechanisms), func(m string) bool { return !a.Offers(m) || m == External && !secure })
	return strings.Join(offered, " ")
}

// Login checks a SASL response. state is the TLS state, nil without TLS. On error the Principal still carries the attempted user name, if there was one.
func (a *Authority) Login(mechanism string, response []byte, peer net.Addr, state *tls.ConnectionState) (Principal, error) {
	p, err := a.login(mechanism, response, peer, state)
	a.record(p, peer, mechanism, err)
	a.overAMQP.note(err)
	return p, err
}

// login extracts and checks the credentials for any mechanism. Every login needs a currently valid password or a certificate.
func (a *Authority) login(mechanism string, response []byte, peer net.Addr, state *tls.ConnectionState) (Principal, error) {
	if !a.Offers(mechanism) {
		wrong := "unknown"
		if slices.Contains(Mechanisms, mechanism) && mechanism != External {
			wrong = "invalid"
		}
		return Principal{}, fmt.Errorf("%s %w '%s'", wrong, ErrMechanism, mechanism)
	}
	user, password := a.Anonymous, a.AnonymousPassword
	var err error
	switch mechanism {
	case "PLAIN":
		user, password, err = plain(response)
	case "AMQPLAIN":
		user, password, err = amqplain(response)
	case External:
		return a.certified(peer, state, a.Chain)
	}
	if err != nil {
		return Principal{user: user}, err
	}
	return a.check(&Credentials{User: user, Password: Secret(password), Peer: peer}, a.Chain)
}

// Password checks a user's password. Every HTTP request makes such a check, so only failures are audited.
func (a *Authority) Password(user, password string, peer net.Addr) (Principal, error) {
	return a.overHTTP(&Credentials{User: user, Password: Secret(password), Peer: peer}, "password")
}

// record writes the outcome of a login to the audit log.
func (a *Authority) record(p Principal, peer net.Addr, how string, err error) {
	if a.Audit == nil {
		return
	}
	e := audit.Event{Action: "user.login", User: p.user, From: hostOf(peer), Detail: how}
	if err != nil {
		e.Refused = err.Error()
	}
	a.Audit.Record(e)
}

func loopback(peer net.Addr) bool {
	tcp, ok := peer.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// plain reads "authzid NUL user NUL password", where authzid must be empty and nothing may follow.
func plain(response []byte) (user, password string, err error) {
	parts := strings.SplitN(string(response), "\x00", 4)
	if len(parts) != 3 || parts[0] != "" {
		return "", "", fmt.Errorf("%w: response %s invalid", ErrResponse, "of mechanism PLAIN")
	}
	return parts[1], parts[2], nil
}

// amqplain reads a field table without its length: LOGIN and PASSWORD.
func amqplain(response []byte) (user, password string, err error) {
	table := protocol.RawTable(response)
	if err := table.Validate(); err != nil {
		return "", "", fmt.Errorf("%w: %w", ErrResponse, err)
	}
	login, hasLogin := table.Lookup("LOGIN")
	secret, hasSecret := table.Lookup("PASSWORD")
	if !hasLogin || !hasSecret {
		return "", "", fmt.Errorf("%w: AMQPLAIN auth info is missing LOGIN or PASSWORD field", ErrResponse)
	}
	name, nameOK := login.Bytes()
	word, wordOK := secret.Bytes()
	if !nameOK || !wordOK {
		return string(name), "", ErrRefused
	}
	return string(name), string(word), nil
}
