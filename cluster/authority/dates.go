package authority

import (
	"crypto/x509"
	"fmt"
	"time"
)

// CheckDates fails if the node's certificate or its authority is not valid now. The error tells the operator what to do.
func (d Dir) CheckDates(now time.Time) error {
	p, err := readPair(d.NodeFile())
	if err != nil {
		return err
	}
	ca, err := x509.ParseCertificate(p.Certificate[len(p.Certificate)-1])
	if err != nil {
		return err
	}
	if err := checkAuthority(ca, now); err != nil {
		return err
	}
	if err = checkDates("the node's certificate", p.Leaf, now); err == nil {
		return nil
	}
	if _, none := d.Signer(); none == nil {
		return fmt.Errorf("%w: if the clock is right, run warren cluster init here", err)
	}
	return fmt.Errorf("%w: if the clock is right, run warren cluster join here with a new token; or, if no signer can start without this node, "+
		"warren cluster init --authority with a copy of a signer's cluster/authority.pem", err)
}

func checkAuthority(ca *x509.Certificate, now time.Time) error {
	if err := checkDates("the cluster's CA", ca, now); err != nil {
		return fmt.Errorf(`%w: if the clock is right, see "A new CA" in docs/cluster.md`, err)
	}
	return nil
}

// checkDates fails if a certificate has expired, or is not valid yet.
func checkDates(what string, c *x509.Certificate, now time.Time) error {
	if now.Before(c.NotBefore) || now.After(c.NotAfter) {
		return fmt.Errorf("the clock says %s, and %s is valid from %s to %s",
			now.UTC().Format(time.RFC3339), what, c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
	}
	return nil
}
