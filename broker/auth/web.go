package auth

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"strings"
)

// Errors of requests over HTTP.
var (
	// ErrNoCredentials is returned for a request without credentials.
	ErrNoCredentials = errors.New("no credentials")
	// ErrBasic is returned for basic authentication when that is disabled.
	ErrBasic = errors.New("HTTP access denied: basic auth disabled")
)

// Request authenticates an HTTP request: by name and password, by token or, if EXTERNAL is offered, by client certificate. The certificate
// is not accepted for a browser's cross-site request. vhost is the vhost that the request refers to, "" if none.
func (a *Authority) Request(r *http.Request, peer net.Addr, vhost string) (Principal, error) {
	if user, password, given := r.BasicAuth(); given {
		if a.WithoutBasic && !a.operator(user, password) && r.Context().Value(forOperator{}) == nil {
			return Principal{user: user}, ErrBasic
		}
		return a.overHTTP(&Credentials{User: user, Password: Secret(password), Peer: peer, VHost: vhost}, "password")
	}
	header := r.Header.Get("Authorization")
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		return a.overHTTP(&Credentials{Password: Secret(strings.TrimSpace(token)), Peer: peer, VHost: vhost}, "token")
	}
	if header != "" || r.Header.Get("Sec-Fetch-Site") == "cross-site" || r.TLS == nil || len(r.TLS.VerifiedChains) == 0 || !a.Offers(External) {
		return Principal{}, ErrNoCredentials
	}
	return a.certifiedOverHTTP(peer, r.TLS)
}

func (a *Authority) certifiedOverHTTP(peer net.Addr, state *tls.ConnectionState) (p Principal, err error) {
	if a.WebCertificate != nil {
		err = a.WebCertificate(state.PeerCertificates)
	}
	switch {
	case errors.Is(err, ErrNoCredentials):
		return p, err
	case err != nil:
		err = Refused("AMQP would not accept the certificate (see management.certificate_login): " + err.Error())
	default:
		p, err = a.certified(peer, state, a.webChain())
	}
	a.overWeb.note(err)
	if err != nil {
		a.record(p, peer, External, err)
	}
	return p, err
}

type forOperator struct{}

// ForOperator marks a request as coming from the local administrator, who may have any name and password checked.
func ForOperator(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), forOperator{}, true))
}

func (a *Authority) webChain() []Step {
	if len(a.WebChain) > 0 {
		return a.WebChain
	}
	return a.Chain
}

func (a *Authority) overHTTP(c *Credentials, how string) (Principal, error) {
	p, err := a.check(c, a.webChain())
	a.overWeb.note(err)
	if err != nil {
		a.record(p, c.Peer, how, err)
	}
	return p, err
}

// certified logs in the user named by the client certificate, which must have a verified chain.
func (a *Authority) certified(peer net.Addr, state *tls.ConnectionState, chain []Step) (Principal, error) {
	switch {
	case state == nil:
		return Principal{}, Refused("the connection is not secured by TLS")
	case len(state.PeerCertificates) == 0:
		return Principal{}, Refused("the client shows no certificate")
	case len(state.VerifiedChains) == 0:
		return Principal{}, Refused("clients' certificates are not checked: ssl_options.verify has to be verify_peer")
	}
	name := a.CertificateName
	if name == nil {
		name = DistinguishedName
	}
	user, err := name(state.VerifiedChains[0][0])
	if err == nil && user == "" {
		err = errors.New("the name in the certificate is empty")
	}
	if err != nil {
		return Principal{}, Refused(err.Error())
	}
	return a.check(&Credentials{User: user, Vouched: true, Peer: peer}, chain)
}

// Refused returns an ErrRefused whose reason is only for the log.
func Refused(reason string) error { return &refusedError{reason} }

// refusedError is the error that Refused returns.
type refusedError struct{ reason string }

// Error implements error.
func (r *refusedError) Error() string { return r.reason }

// Is makes it an ErrRefused.
func (r *refusedError) Is(target error) bool { return target == ErrRefused }

// Ticket returns a single-use ticket that Redeem exchanges for the principal. cancel discards it if it is unused.
func (a *Authority) Ticket(p Principal) (word string, cancel func()) {
	word = rand.Text()
	a.tickets.Store(word, p)
	return word, func() { a.Redeem(word) }
}

// Redeem consumes a ticket and returns its principal.
func (a *Authority) Redeem(word string) (p Principal, valid bool) {
	held, _ := a.tickets.LoadAndDelete(word)
	p, valid = held.(Principal)
	return p, valid
}
