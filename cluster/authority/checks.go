package authority

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

// Check returns why other nodes would refuse a certificate; nil if they would not.
type Check func(*tls.Certificate) error

// CheckChain is the Check that a certificate is valid now, is issued by one of the Identity's authorities, and is for servers and clients.
func (i *Identity) CheckChain(c *tls.Certificate) error {
	if err := checkDates("the certificate", c.Leaf, time.Now()); err != nil {
		return err
	}
	o := x509.VerifyOptions{Roots: i.pool, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, der := range c.Certificate[1:] {
		if issuer, err := x509.ParseCertificate(der); err == nil { // else Verify misses it
			o.Intermediates.AddCert(issuer)
		}
	}
	if _, err := c.Leaf.Verify(o); err != nil {
		return fmt.Errorf("no CA in %s vouches for the certificate, whose issuer is %s: %w", i.files.CA, c.Leaf.Issuer, err)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		o.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := c.Leaf.Verify(o); err != nil {
			return fmt.Errorf("the certificate has to allow both server and client authentication: %w", err)
		}
	}
	return nil
}

// CheckHost returns the Check that a certificate names a host.
func CheckHost(host string) Check {
	return func(c *tls.Certificate) error { return c.Leaf.VerifyHostname(host) }
}

// checkSuccessor fails if other nodes would refuse a new certificate for a reason that the current one does not give them.
func (i *Identity) checkSuccessor(c *tls.Certificate) error {
	for _, check := range i.Checks {
		if err := check(c); err != nil && check(i.current) == nil {
			return err
		}
	}
	return nil
}
