// Package revocation checks certificates against revocation lists (RFC 5280, 5), read from directories or from the certificates' distribution points.
//
//  1. Checker.Check takes a verified chain, with the client's certificate first.
//  2. It finds the list of each certificate's issuer and reloads it when it is out of date. While that fails, the last list stays in use.
//  3. A listed certificate is rejected. So is one whose list is unavailable, unless BestEffort is set.
//
// It never decides whether a chain is trusted.
package revocation

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/store/pemfile"
)

// Checker caches certificate revocation lists. It is safe for concurrent use.
type Checker struct {
	// Directories hold lists as PEM or DER, one or more in each file.
	Directories []string
	// Fetch enables downloading lists from a certificate's distribution points. Timeout limits a download.
	Fetch   bool
	Timeout time.Duration
	// PeerOnly checks only the client's own certificate.
	PeerOnly bool
	// BestEffort accepts a certificate whose list is unavailable, and calls Failed, at most once in failedTime.
	BestEffort bool
	Failed     func(error)

	mu     sync.Mutex
	lists  map[string]*known // by directory or URL
	warned time.Time
}

// known is what was found in a directory or at a URL, and when.
type known struct {
	read     chan struct{} // closed once the other fields are set; Checker.mu guards them until then
	fallback *known        // what holds if the read is slow; may be nil
	files    files
	at       time.Time
	err      error
}

// files are lists by the file or URL that they are from.
type files map[string][]*x509.RevocationList

func (f files) all() []*x509.RevocationList { return slices.Concat(slices.Collect(maps.Values(f))...) }

func (f files) areCurrent() bool {
	return !slices.ContainsFunc(f.all(), func(list *x509.RevocationList) bool { return !isCurrent(list) })
}

const (
	freshTime     = time.Minute      // minimum time before lists are reloaded
	fetchTime     = time.Hour        // the same for a server's lists while they are current
	failedTime    = 10 * time.Second // delay before a failed read is retried
	retryPatience = time.Second      // how long a login waits for that retry
	sizeMax       = 32 << 20         // bytes of a list
	listsMax      = 256              // cached sources; a full cache is cleared
)

// errNoList is the error for a certificate whose issuer has no current list.
var errNoList = errors.New("there is no current list of revoked certificates from its issuer")

// Check rejects a chain that contains a revoked certificate. The last one, the trust anchor, is not looked up.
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
			if c.Failed != nil && c.mayWarn() {
				c.Failed(fmt.Errorf("whether the certificate of %s was revoked is not known: %w", chain[i].Subject, err))
			}
		case err != nil:
			return fmt.Errorf("whether the certificate of %s was revoked cannot be found out: %w", chain[i].Subject, err)
		}
	}
	return nil
}

func (c *Checker) mayWarn() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.warned) < failedTime {
		return false
	}
	c.warned = time.Now()
	return true
}

// isRevoked checks the issuer's lists. A revocation is final, so one on an outdated list counts; a hold there ends with a current, complete list.
func (c *Checker) isRevoked(certificate, issuer *x509.Certificate) (bool, error) {
	lists, err := c.find(certificate)
	found, formerly := false, false
	for _, list := range lists {
		if !bytes.Equal(list.RawIssuer, issuer.RawSubject) {
			continue
		}
		if unsigned := list.CheckSignatureFrom(issuer); unsigned != nil {
			err = errors.Join(err, fmt.Errorf("a list counts only if the issuer has signed it, and has the key usage cRLSign: %w", unsigned))
			continue
		}
		at := slices.IndexFunc(list.RevokedCertificateEntries, func(entry x509.RevocationListEntry) bool {
			return entry.SerialNumber.Cmp(certificate.SerialNumber) == 0
		})
		if at >= 0 && (isCurrent(list) || isFinal(&list.RevokedCertificateEntries[at])) {
			return true, nil
		}
		found, formerly = found || isCurrent(list) && !isDelta(list), formerly || at >= 0
	}
	if found {
		return false, nil
	}
	return formerly, errors.Join(errNoList, err)
}

// The reasons for which a valid certificate leaves a list again (RFC 5280, 5.3.1).
const certificateHold, removeFromCRL = 6, 8

func isFinal(entry *x509.RevocationListEntry) bool {
	return entry.ReasonCode != certificateHold && entry.ReasonCode != removeFromCRL
}

// isDelta reports whether a list has only what has changed since another (RFC 5280, 5.2.4).
func isDelta(list *x509.RevocationList) bool {
	return slices.ContainsFunc(list.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(asn1.ObjectIdentifier{2, 5, 29, 27}) })
}

func isCurrent(list *x509.RevocationList) bool {
	return list.NextUpdate.IsZero() || time.Now().Before(list.NextUpdate)
}

// find returns the lists that may cover a certificate.
func (c *Checker) find(certificate *x509.Certificate) (lists []*x509.RevocationList, err error) {
	add := func(k *known) { lists, err = append(lists, k.files.all()...), errors.Join(err, k.err) }
	for _, dir := range c.Directories {
		add(c.remembered(dir, freshTime, readDirectory))
	}
	for _, url := range certificate.CRLDistributionPoints {
		if c.Fetch && (strings.HasPrefix(url, "http://") || strings.HasPrefix(url, "https://")) {
			add(c.remembered(url, fetchTime, c.readServer))
		}
	}
	return lists, err
}

// remembered returns the cached lists of a source if they are younger than longest, and otherwise reads them: once for all concurrent
// callers, and outside the lock. A source that has just failed is waited for only briefly, while its last lists are current.
func (c *Checker) remembered(name string, longest time.Duration, read func(name string, before files) (files, error)) *known {
	c.mu.Lock()
	k := c.lists[name]
	if k == nil || !k.isFresh(longest) {
		k = c.reread(cmp.Or(k, &known{}), name, read)
		if c.lists == nil || len(c.lists) >= listsMax {
			c.lists = map[string]*known{}
		}
		c.lists[name] = k
	}
	fallback := k.fallback
	c.mu.Unlock()
	var impatient <-chan time.Time
	if fallback != nil {
		impatient = time.After(retryPatience)
	}
	select {
	case <-k.read:
		return k
	case <-impatient:
		return fallback
	}
}

// reread starts to read a source.
func (c *Checker) reread(before *known, name string, read func(name string, before files) (files, error)) *known {
	k := &known{read: make(chan struct{})}
	if before.err != nil && time.Since(before.at) < fetchTime && len(before.files) > 0 && before.files.areCurrent() {
		k.fallback = before
	}
	go func() {
		defer close(k.read)
		found, err := read(name, before.files)
		c.mu.Lock()
		defer c.mu.Unlock()
		k.files, k.err, k.at, k.fallback = found, err, time.Now(), nil
	}()
	return k
}

func (k *known) isFresh(longest time.Duration) bool {
	switch age := time.Since(k.at); {
	case k.at.IsZero(): // it is being read
		return true
	case k.err != nil:
		return age < failedTime
	case !k.files.areCurrent():
		return age < freshTime
	default:
		return age < longest
	}
}

// readDirectory reads a directory's lists. An unreadable file keeps its previous lists, since it may be half written.
func readDirectory(dir string, before files) (files, error) {
	entries, failed := os.ReadDir(dir)
	if failed != nil {
		return before, failed
	}
	found := files{}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
			continue
		}
		text, err := os.ReadFile(path)
		if err == nil {
			found[path], err = parse(path, text)
		}
		if errors.Is(err, errEmpty) && before[path] == nil { // such as the authority's certificate
			continue
		}
		if err != nil {
			found[path], failed = before[path], err
		}
	}
	return found, failed
}

var errEmpty = errors.New("it holds no list of revoked certificates")

// parse reads a list in DER, or one or more in PEM.
func parse(from string, text []byte) (lists []*x509.RevocationList, err error) {
	block, rest := &pem.Block{Type: "X509 CRL", Bytes: text}, []byte(nil)
	if bytes.Contains(text, []byte("-----BEGIN")) {
		if text, err = pemfile.Clean(from, text); err != nil {
			return nil, err
		}
		block, rest = pem.Decode(text)
	}
	for ; block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "X509 CRL" {
			continue
		}
		list, err := parseDER(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", from, err)
		}
		lists = append(lists, list)
	}
	if lists == nil {
		return nil, fmt.Errorf("%s: %w", from, errEmpty)
	}
	return lists, nil
}

// parseDER also reads a version 1 list, which x509 does not: it is a version 2 list without the leading version field.
func parseDER(der []byte) (*x509.RevocationList, error) {
	var parts struct{ Signed, Algorithm, Signature asn1.RawValue }
	if _, err := asn1.Unmarshal(der, &parts); err != nil || bytes.HasPrefix(parts.Signed.Bytes, []byte{asn1.TagInteger}) {
		return x509.ParseRevocationList(der)
	}
	signed := parts.Signed.FullBytes
	parts.Signed.FullBytes, parts.Signed.Bytes = nil, append([]byte{asn1.TagInteger, 1, 1}, parts.Signed.Bytes...)
	der, _ = asn1.Marshal(parts) // raw values do not fail
	list, err := x509.ParseRevocationList(der)
	if err == nil {
		list.RawTBSRevocationList = signed
	}
	return list, err
}

// readServer fetches a server's lists, and keeps the previous ones on failure.
func (c *Checker) readServer(url string, before files) (files, error) {
	lists, err := c.fetch(url)
	if err != nil {
		return before, err
	}
	return files{url: lists}, nil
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
	return parse(url, text)
}
