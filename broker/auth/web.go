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
	// ErrNoCredentials is returned for a request that does not say whose it is.
	ErrNoCredentials = errors.New("no credentials")
	// ErrBasic is returned for a name and a password where these are not taken.
	ErrBasic = errors.New("HTTP access denied: basic auth disabled")
)

// Request finds out who makes a request: by a name and a password, by a token, or, where EXTERNAL is on offer, by the client's
// certificate, which no page of somebody else's may use through a browser. vhost is the one that the request is about, "" if it is about none.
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
	p, err := a.certified(peer, r.TLS, a.webChain())
	a.overWeb.note(err)
	if err != nil {
		a.record(p, peer, External, err)
	}
	return p, err
}

type forOperator struct{}

// ForOperator marks a request of who administers the broker from its own machine, who may have any name and password checked.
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

// certified logs in whoever a client's certificate stands for. Only one that was checked, up to an authority, counts.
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

// Refused is an ErrRefused whose reason is for the log alone.
func Refused(reason string) error { return &refusedError{reason} }

// refusedError is what Refused gives.
type refusedError struct{ reason string }

// Error implements error.
func (r *refusedError) Error() string { return r.reason }

// Is makes it an ErrRefused.
func (r *refusedError) Is(target error) bool { return target == ErrRefused }

// Ticket returns a word that Redeem takes once for the principal. cancel forgets it, if nobody has come with it.
func (a *Authority) Ticket(p Principal) (word string, cancel func()) {
	word = rand.Text()
	a.tickets.Store(word, p)
	return word, func() { a.Redeem(word) }
}

// Redeem returns the principal whose ticket it is.
func (a *Authority) Redeem(word string) (p Principal, valid bool) {
	held, _ := a.tickets.LoadAndDelete(word)
	p, valid = held.(Principal)
	return p, valid
}
