// Package auth owns who somebody is and what they may do: SASL mechanisms, password hashes, the chain of back ends, and the one
// Authorize that AMQP and HTTP both ask.
//
//  1. Login takes a SASL mechanism and response and gives a Principal, or says why not; Request does so for HTTP.
//  2. Both go along the chain of back ends (Step), of which Internal is one, until somebody knows the user.
//  3. Principal.Authorize and AuthorizeTopic refuse, in RabbitMQ's words, what the permissions of the Catalog at hand, or
//     the back end, do not cover. Of the Catalog nothing is remembered: a permission that is taken back is gone with the next
//     question. What a back end allows is remembered as rights says.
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

// Authority checks who somebody is.
type Authority struct {
	// Catalog returns the newest metadata.
	Catalog func() *topology.Catalog
	// Chain says who is asked, in this order, and WebChain who is asked about requests over HTTP. Without a link it is Internal;
	// without one in WebChain it is Chain.
	Chain, WebChain []Step
	// Patience bounds all questions of one login together, and each question after it. Default 8 s.
	Patience time.Duration
	// Remember is how long a connection goes by what a back end has allowed, until it asks again. Default 15 s.
	Remember time.Duration
	// Anonymous and AnonymousPassword are what the mechanism ANONYMOUS logs in with; without a user, or with "none", the mechanism is off.
	Anonymous, AnonymousPassword string
	// Allowed are the mechanisms that may be used. Nil: all but EXTERNAL.
	Allowed []string
	// CertificateName returns the user that a certificate stands for, for the mechanism EXTERNAL. Default: DistinguishedName.
	CertificateName func(*x509.Certificate) (string, error)
	// WithoutBasic refuses names and passwords over HTTP, but for the operator's.
	WithoutBasic bool
	// Validate refuses a new password that is not good enough. Nil: every password is.
	Validate func(password string) error
	// Opened are the exchanges that others than administrators may listen to.
	Opened Opened
	// Audit is told of every login.
	Audit  *audit.Log
	Logger zerolog.Logger

	overAMQP     attempts
	overWeb      attempts
	algorithm    atomic.Pointer[string]
	loopbackOnly atomic.Pointer[[]string]
	forgotten    atomic.Pointer[time.Time] // what was allowed before is old
	cache        cache
	throttle     throttle
	tickets      sync.Map // principals by their words: who has logged in may open a connection of the broker to itself
	operatorOnce sync.Once
	operatorKey  string

	besideMu  sync.Mutex // guards what follows: questions that nobody waits for
	asking    int
	reviews   []review
	reviewers int
	quiet     time.Time // until then the log hears nothing of those that are not answered
	closed    bool
	work      context.Context
	stop      context.CancelFunc
	running   sync.WaitGroup
}

// SetLoopbackOnly says which users may only come from this machine.
func (a *Authority) SetLoopbackOnly(users []string) { a.loopbackOnly.Store(new(slices.Clone(users))) }

// SetAlgorithm says how new passwords are kept.
func (a *Authority) SetAlgorithm(name string) { a.algorithm.Store(&name) }

// Algorithm is how new passwords are kept, Default if nobody says.
func (a *Authority) Algorithm() string {
	if name := a.algorithm.Load(); name != nil {
		return *name
	}
	return Default
}

// SetLimits says how often somebody may be wrong. Without it there is no bound.
func (a *Authority) SetLimits(l Limits) { a.throttle.set(l) }

// Login errors.
var (
	// ErrMechanism is returned for a SASL mechanism that is not offered.
	ErrMechanism = errors.New("authentication mechanism")
	// ErrResponse is returned for a SASL response that is malformed.
	ErrResponse = errors.New("malformed authentication response")
	// ErrRefused is returned when the credentials do not fit.
	ErrRefused = errors.New("invalid credentials")
	// ErrLoopback is returned when a user may not come from afar.
	ErrLoopback = errors.New("can only connect via localhost")
	// ErrThrottled is an ErrRefused without a look at the credentials: there were too many that did not fit.
	ErrThrottled = fmt.Errorf("%w: too many failed logins", ErrRefused)
	// ErrUnanswered is returned when a back end that might know gives no answer.
	ErrUnanswered = errors.New("the login could not be checked")
)

// External is the SASL mechanism of those who show a certificate.
const External = "EXTERNAL"

// Mechanisms are the SASL mechanisms that there are, in the order in which they are offered.
var Mechanisms = []string{"PLAIN", "AMQPLAIN", "ANONYMOUS", External}

// Offers reports whether clients may use a mechanism. EXTERNAL is for those whose connection is secure, and only if it is named.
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

// Login checks a SASL response. state is that of TLS, nil without it. The user name in question comes back with an error too,
// where there was one.
func (a *Authority) Login(mechanism string, response []byte, peer net.Addr, state *tls.ConnectionState) (Principal, error) {
	p, err := a.login(mechanism, response, peer, state)
	a.record(p, peer, mechanism, err)
	a.overAMQP.note(err)
	return p, err
}

// login finds user and password, whichever way they come: nobody becomes somebody without a password that is right now, or a
// certificate.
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

// Password checks a user's password. Over HTTP every request is such a check, so that the audit log is told of refusals only.
func (a *Authority) Password(user, password string, peer net.Addr) (Principal, error) {
	return a.overHTTP(&Credentials{User: user, Password: Secret(password), Peer: peer}, "password")
}

// record tells the audit log how a login ended.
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
