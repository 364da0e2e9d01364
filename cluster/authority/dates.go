package authority

import (
	"crypto/x509"
	"fmt"
	"time"
)

// checkDates fails if a certificate has expired, or is not valid yet.
func checkDates(what string, c *x509.Certificate, now time.Time) error {
	if now.Before(c.NotBefore) || now.After(c.NotAfter) {
		return fmt.Errorf("the clock says %s, and %s is valid from %s to %s",
			now.UTC().Format(time.RFC3339), what, c.NotBefore.Format(time.RFC3339), c.NotAfter.Format(time.RFC3339))
	}
	return nil
}
