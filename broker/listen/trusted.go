package listen

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
)

// useTrustStore makes admit verify client certificates. No CA list is sent to clients, because they would withhold a certificate that none
// of those CAs has signed.
func (c *Certificates) useTrustStore(config *tls.Config) {
	signers := config.ClientCAs
	if signers == nil {
		signers = x509.NewCertPool() // empty: a nil pool would mean the system's roots
	}
	c.signers.Store(signers)
	check := config.VerifyConnection
	config.ClientCAs, config.ClientAuth = nil, tls.RequestClientCert
	config.VerifyConnection = func(state tls.ConnectionState) error { return c.admit(state, check) }
	if c.identity.Require {
		config.ClientAuth = tls.RequireAnyClientCert
	}
}

// chains returns the chains from a client's certificate to a CA. A directly trusted certificate is a chain by itself, if it is currently
// valid and has no known CA.
func (c *Certificates) chains(shown []*x509.Certificate) ([][]*x509.Certificate, error) {
	chains, err := verifyClient(shown, c.signers.Load())
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) && c.identity.Trusts(shown[0]) {
		return [][]*x509.Certificate{shown[:1]}, nil
	}
	return chains, err
}

// admit rejects a client whose certificate is neither signed by a known CA nor directly trusted, or whose chains fail the check.
func (c *Certificates) admit(state tls.ConnectionState, check func(tls.ConnectionState) error) (err error) {
	if len(state.PeerCertificates) == 0 {
		return nil // if a certificate is required, the handshake has already failed
	}
	if state.VerifiedChains, err = c.chains(state.PeerCertificates); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}
	return check(state)
}

// vouched is a connection that reports the verified chains of its client's certificate.
type vouched struct {
	*tls.Conn
	chains [][]*x509.Certificate
}

// ConnectionState returns the connection's state, with the verified chains.
func (v *vouched) ConnectionState() tls.ConnectionState {
	state := v.Conn.ConnectionState()
	state.VerifiedChains = v.chains
	return state
}

// vouch attaches the verified chains to a connection whose handshake is complete.
func (c *Certificates) vouch(conn *tls.Conn) net.Conn {
	shown := conn.ConnectionState().PeerCertificates
	if c.identity.Trusts == nil || len(shown) == 0 {
		return conn
	}
	chains, err := c.chains(shown)
	if err != nil {
		return conn // it was trusted a moment ago: now it identifies no user
	}
	return &vouched{conn, chains}
}
