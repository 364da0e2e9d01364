package listen

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// authorities are the certificates of the CA file: roots, and often intermediates too.
type authorities []*x509.Certificate

// parseAuthorities puts roots first and expired certificates last: of several with the same name and key, above takes the first.
func parseAuthorities(text []byte) authorities {
	var roots, others, expired authorities
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch c, err := x509.ParseCertificate(block.Bytes); {
		case err != nil:
		case time.Now().After(c.NotAfter):
			expired = append(expired, c)
		case isRoot(c):
			roots = append(roots, c)
		default:
			others = append(others, c)
		}
	}
	return slices.Concat(roots, others, expired)
}

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, c.RawIssuer) }

// above returns the signer of a certificate, the signer of that, and so on, as far as they are known.
func (known authorities) above(c *x509.Certificate) (chain []*x509.Certificate) {
	for !isRoot(c) {
		at := slices.IndexFunc(known, func(signer *x509.Certificate) bool {
			return bytes.Equal(c.RawIssuer, signer.RawSubject) && !slices.Contains(chain, signer) && c.CheckSignatureFrom(signer) == nil
		})
		if at < 0 {
			break
		}
		c = known[at]
		chain = append(chain, c)
	}
	return chain
}

// complete appends the intermediate certificates that a client needs to reach a CA that it knows. Issuers deliver those in a separate file,
// which RabbitMQ users configure as the CA file.
func (known authorities) complete(own []tls.Certificate) {
	intermediates := slices.DeleteFunc(slices.Clone(known), isRoot) // a client has the roots, or does not trust them
	for i := range own {
		chain := &own[i].Certificate
		if last, err := x509.ParseCertificate((*chain)[len(*chain)-1]); err == nil {
			for _, signer := range intermediates.above(last) {
				*chain = append(*chain, signer.Raw)
			}
		}
	}
}

// checkChains rejects a peer that has no certificate chain that is short enough and not revoked. A verified chain ends at any certificate
// of the CA file, but an intermediate in that file counts too, and can be revoked.
func (i Identity) checkChains(state tls.ConnectionState, known authorities) error {
	var err error
	for _, chain := range state.VerifiedChains {
		chain, err = slices.Concat(chain, known.above(chain[len(chain)-1])), nil
		switch between := len(chain) - 2; {
		case i.Depth != nil && between > *i.Depth:
			err = fmt.Errorf("there are %d certificates between the peer's and its root's, and the setting depth allows %d", between, *i.Depth)
		case i.Revoked != nil:
			err = i.Revoked(chain)
		}
		if err == nil {
			return nil
		}
	}
	return err
}

// LimitDepth returns a tls.Config.VerifyConnection that allows depth intermediate certificates, counting those in the text of the CA file.
func LimitDepth(depth int, trusted []byte) func(tls.ConnectionState) error {
	known := parseAuthorities(trusted)
	return func(state tls.ConnectionState) error { return Identity{Depth: &depth}.checkChains(state, known) }
}

// verifyClient returns the chains from a client's certificate to one of the roots.
func verifyClient(shown []*x509.Certificate, roots *x509.CertPool) ([][]*x509.Certificate, error) {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, above := range shown[1:] {
		options.Intermediates.AddCert(above)
	}
	return shown[0].Verify(options)
}

// ChecksClients reports whether clients' certificates are verified, so that one can log its user in.
func (c *Certificates) ChecksClients() bool { return c.identity.Verify || c.identity.Trusts != nil }

// Admits returns the error with which a handshake would fail for a client that shows these certificates, of which there is at least one.
func (c *Certificates) Admits(shown []*x509.Certificate) (err error) {
	c.reloadIfChanged()
	config, state := c.current.Load(), tls.ConnectionState{PeerCertificates: shown}
	if c.identity.Verify && c.identity.Trusts == nil {
		state.VerifiedChains, err = verifyClient(shown, config.ClientCAs)
	}
	if err != nil || config.VerifyConnection == nil {
		return err
	}
	return config.VerifyConnection(state)
}

// ownChains returns the certificates that the server shows, with their intermediates.
func ownChains(config *tls.Config) (all []*x509.Certificate) {
	for _, pair := range config.Certificates {
		for _, der := range pair.Certificate {
			if c, err := x509.ParseCertificate(der); err == nil {
				all = append(all, c)
			}
		}
	}
	return all
}
