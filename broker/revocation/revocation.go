// Package revocation owns whether a certificate was revoked: lists of revoked certificates (RFC 5280, 5) from a directory, or
// from where the certificates say that theirs are.
//
//  1. Checker.Check is given a chain that was verified, a client's certificate first.
//  2. It finds the list of each certificate's issuer, and reads it anew when it is no longer current.
//  3. A certificate that is on a list is refused, and so is one whose list cannot be had, unless BestEffort says otherwise.
//
// It never decides whether a chain is trusted.
package revocation

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Checker knows lists of revoked certificates. It is safe for concurrent use.
type Checker struct {
	// Directory holds lists as PEM or DER, one or more in each file; "" is none.
	Directory string
	// Fetch has lists fetched from where a certificate says its list is. Timeout bounds it.
	Fetch   bool
	Timeout time.Duration
	// PeerOnly leaves the certificates above the client's alone.
	PeerOnly bool
	// BestEffort lets a certificate pass whose list cannot be had. Failed is told.
	BestEffort bool
	Failed     func(error)

	mu    sync.Mutex
	lists map[string]known
}

// known is what was found for a certificate's issuer or address, and when.
type known struct {
	lists []*x509.RevocationList
	at    time.Time
	err   error
}

const (
	freshTime  = time.Minute      // for which lists of a directory are not read again
	failedTime = 10 * time.Second // for which a server that failed is left alone
	sizeMax    = 32 << 20         // bytes of a list
	listsMax   = 256              // lists that are kept; then all are forgotten
)

// errNoList is what a certificate gets whose issuer's list is nowhere.
var errNoList = errors.New("there is no current list of revoked certificates from its issuer")

// Check refuses a chain of which a certificate was revoked. The last, which is trusted for its own sake, is not looked up.
func (c *Checker) Check(chain []*x509.Certificate) error {
	for i := 0; i+1 < len(chain); i++ {
		if i > 0 && c.PeerOnly {
			break
		}
		revoked, err := c.isRevoked(chain[i], chain[i+1])
		switch {
		case revoked:
			return fmt.Errorf("the certificate of %s was revoked", chain[i].Subject)
		case err != nil && c.BestEffort:
			if c.Failed != nil {
				c.Failed(fmt.Errorf("whether the certificate of %s was revoked is not known: %w", chain[i].Subject, err))
			}
		case err != nil:
			return fmt.Errorf("whether the certificate of %s was revoked cannot be found out: %w", chain[i].Subject, err)
		}
	}
	return nil
}

func (c *Checker) isRevoked(certificate, issuer *x509.Certificate) (bool, error) {
	lists, err := c.find(certificate)
	found := false
	for _, list := range lists {
		if !bytes.Equal(list.RawIssuer, issuer.RawSubject) || list.CheckSignatureFrom(issuer) != nil || !isCurrent(list) {
			continue
		}
		found = true
		for _, entry := range list.RevokedCertificateEntries {
			if entry.SerialNumber.Cmp(certificate.SerialNumber) == 0 {
				return true, nil
			}
		}
	}
	if found {
		return false, nil
	}
	return false, cmp.Or(err, errNoList)
}

func isCurrent(list *x509.RevocationList) bool {
	return list.NextUpdate.IsZero() || time.Now().Before(list.NextUpdate)
}

// find gives the lists that may be about a certificate.
func (c *Checker) find(certificate *x509.Certificate) (lists []*x509.RevocationList, err error) {
	if c.Directory != "" {
		lists, err = c.remembered("", func() ([]*x509.RevocationList, error) { return readDirectory(c.Directory) })
	}
	if !c.Fetch {
		return lists, err
	}
	for _, url := range certificate.CRLDistributionPoints {
		if !strings.HasPrefix(url, "http://") && !strings.HasPrefix(url, "https://") {
			continue
		}
		more, failed := c.remembered(url, func() ([]*x509.RevocationList, error) { return c.fetch(url) })
		lists, err = append(lists, more...), errors.Join(err, failed)
	}
	return lists, err
}

// remembered gives what is known by a name, or has it read. Nobody waits for another's reading under the lock.
func (c *Checker) remembered(name string, read func() ([]*x509.RevocationList, error)) ([]*x509.RevocationList, error) {
	c.mu.Lock()
	k, ok := c.lists[name]
	c.mu.Unlock()
	if ok && k.holds(name) {
		return k.lists, k.err
	}
	k = known{at: time.Now()}
	k.lists, k.err = read()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lists == nil || len(c.lists) >= listsMax {
		c.lists = map[string]known{}
	}
	c.lists[name] = k
	return k.lists, k.err
}

func (k *known) holds(name string) bool {
	age := time.Since(k.at)
	switch {
	case k.err != nil:
		return age < failedTime
	case age < freshTime:
		return true
	case name == "" || age > time.Hour:
		return false
	}
	return !slices.ContainsFunc(k.lists, func(list *x509.RevocationList) bool { return !isCurrent(list) })
}

func readDirectory(dir string) (lists []*x509.RevocationList, err error) {
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file.Name()))
		if err != nil {
			continue // a directory, or gone at this moment
		}
		if more, err := parse(text); err == nil { // others may lie there too
			lists = append(lists, more...)
		}
	}
	return lists, nil
}

func parse(text []byte) (lists []*x509.RevocationList, err error) {
	block, rest := pem.Decode(text)
	if block == nil {
		list, err := x509.ParseRevocationList(text)
		return []*x509.RevocationList{list}, err
	}
	for ; block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "X509 CRL" {
			continue
		}
		list, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, err
		}
		lists = append(lists, list)
	}
	return lists, nil
}

func (c *Checker) fetch(url string) ([]*x509.RevocationList, error) {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(c.Timeout, 5*time.Second))
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers %s", url, answer.Status)
	}
	text, err := io.ReadAll(http.MaxBytesReader(nil, answer.Body, sizeMax))
	if err != nil {
		return nil, err
	}
	return parse(text)
}
