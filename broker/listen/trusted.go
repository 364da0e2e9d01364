package listen

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
)

// trusting has clients' certificates checked by admit. Clients are not told of any authority: they would keep a certificate
// to themselves that none of these has signed.
func (c *Certificates) trusting(config *tls.Config) {
	signers := config.ClientCAs
	if signers == nil {
		signers = x509.NewCertPool() // none: without a pool it would be the system's
	}
	c.signers.Store(signers)
	config.ClientCAs, config.ClientAuth, config.VerifyConnection = nil, tls.RequestClientCert, c.admit
	if c.identity.Require {
		config.ClientAuth = tls.RequireAnyClientCert
	}
}

// chains lead from a client's certificate to an authority. One that is trusted for its own sake is a chain by itself, if it is
// good now and no authority is known for it.
func (c *Certificates) chains(shown []*x509.Certificate) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{Roots: c.signers.Load(), Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, above := range shown[1:] {
		options.Intermediates.AddCert(above)
	}
	chains, err := shown[0].Verify(options)
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) && c.identity.Trusts(shown[0]) {
		return [][]*x509.Certificate{shown[:1]}, nil
	}
	return chains, err
}

// admit refuses a client whose certificate nobody vouches for.
func (c *Certificates) admit(state tls.ConnectionState) (err error) {
	if len(state.PeerCertificates) == 0 {
		return nil // one that has to show some does not come here
	}
	if state.VerifiedChains, err = c.chains(state.PeerCertificates); err != nil {
		return err
	}
	return c.identity.judge(state)
}

// vouched is a connection that says how its client's certificate was checked.
type vouched struct {
	*tls.Conn
	chains [][]*x509.Certificate
}

// ConnectionState is that of the connection, with the chains.
func (v *vouched) ConnectionState() tls.ConnectionState {
	state := v.Conn.ConnectionState()
	state.VerifiedChains = v.chains
	return state
}

// vouch returns a connection whose handshake is done.
func (c *Certificates) vouch(conn *tls.Conn) net.Conn {
	shown := conn.ConnectionState().PeerCertificates
	if c.identity.Trusts == nil || len(shown) == 0 {
		return conn
	}
	chains, err := c.chains(shown)
	if err != nil {
		return conn // it was trusted a moment ago: now it names nobody
	}
	return &vouched{conn, chains}
}
