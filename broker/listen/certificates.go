package listen

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/store/pemfile"
)

// Pair names the PEM files of a certificate and its private key.
type Pair struct{ Cert, Key string }

// Identity configures a TLS server's own certificates, and what it requires of clients.
type Identity struct {
	Pair
	// Password decrypts encrypted private keys.
	Password string
	// Others are further certificates, for clients that request one of their names (SNI).
	Others []Pair
	// Authorities is a PEM file of the CAs that may sign client certificates; "" is none.
	Authorities string
	// Verify checks a client's certificate if it presents one. Require makes a certificate mandatory.
	Verify, Require bool
	// Trusts reports whether a client certificate is trusted without a known CA. If it is set, every certificate is checked. Nil: none is.
	Trusts func(*x509.Certificate) bool
	// Depth is the maximum number of intermediate certificates between a client's and its CA's. Nil: no limit.
	Depth *int
	// Revoked returns an error if a certificate in a client's chain, which is passed leaf first, was revoked. Nil: revocation is not checked.
	Revoked func(chain []*x509.Certificate) error
	// Least and Most are the lowest and highest TLS versions. Default: 1.2 and up.
	Least, Most uint16
	// Ciphers are the allowed TLS 1.2 cipher suites. Nil: all secure ones.
	Ciphers []uint16
	// Groups are those allowed for the key exchange. Nil: all secure ones.
	Groups []tls.CurveID
	// Whole requires a full handshake on every connection: session resumption is disabled.
	Whole bool
}

// Certificates holds the contents of an Identity's files. When a file changes, later handshakes use the new contents. If those are
// unusable, the old ones stay in use.
type Certificates struct {
	identity Identity
	failed   func(error)
	current  atomic.Pointer[tls.Config]
	contents atomic.Pointer[contents]
	signers  atomic.Pointer[x509.CertPool] // the CAs, if Identity.Trusts is used in addition to them

	mu     sync.Mutex // guards what follows
	looked time.Time
	warned time.Time // of an expiring certificate
	seen   [sha256.Size]byte
	broken bool // the contents that seen hashes were unusable
}

// contents are the server's own certificates with their intermediates, and those of the CA file.
type contents struct{ own, known []*x509.Certificate }

// lookEvery is the minimum interval between checks of the files. Handshakes trigger the checks.
const lookEvery = time.Second

// LoadCertificates reads the files. failed is called when they change and are unusable, or when a certificate is about to expire.
func LoadCertificates(identity Identity, failed func(error)) (*Certificates, error) {
	c := &Certificates{identity: identity, failed: failed}
	c.seen, c.looked = identity.sum(), time.Now()
	err := c.Reload()
	if err == nil {
		c.warn(time.Now())
	}
	return c, err
}

// warnEvery is the interval between warnings of an expiring certificate.
const warnEvery = 24 * time.Hour

// warn reports a certificate that has expired, or has less than a tenth of its validity left: clients disconnect without saying why.
func (c *Certificates) warn(now time.Time) {
	if c.failed == nil || now.Sub(c.warned) < warnEvery {
		return
	}
	for _, own := range c.contents.Load().own {
		begin, end := own.NotBefore, own.NotAfter
		if end.Sub(now) > end.Sub(begin)/10 {
			continue
		}
		c.warned = now
		c.failed(fmt.Errorf("the certificate of %s is good until %s: then clients refuse it", own.Subject, end.UTC().Format(time.RFC3339)))
	}
}

// Reload reads the files again.
func (c *Certificates) Reload() error {
	config, known, err := c.identity.load()
	if err != nil {
		return err
	}
	if old := c.current.Load(); old != nil {
		for i, pair := range config.Certificates {
			if err := pemfile.Replaces(pair.Leaf, old.Certificates[i].Leaf, time.Now()); err != nil {
				return err
			}
		}
	}
	if c.identity.Trusts != nil {
		c.useTrustStore(config)
	}
	c.contents.Store(&contents{ownChains(config), known})
	c.current.Store(config)
	return nil
}

// Expiry returns the earliest expiry time of the certificates, including intermediates and CAs.
func (c *Certificates) Expiry() (first time.Time) {
	all := c.contents.Load()
	for _, one := range slices.Concat(all.own, all.known) {
		if end := one.NotAfter; first.IsZero() || end.Before(first) {
			first = end
		}
	}
	return first
}

// reloadIfChanged reloads the files if they have changed, or if the last attempt failed: permissions or file descriptors may have been
// lacking, or a certificate not yet valid.
func (c *Certificates) reloadIfChanged() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.looked) < lookEvery {
		return
	}
	c.looked = time.Now()
	defer c.warn(c.looked)
	seen := c.identity.sum()
	changed := seen != c.seen
	if !changed && !c.broken {
		return
	}
	err := c.Reload()
	c.seen, c.broken = seen, err != nil
	if c.broken && changed && c.failed != nil {
		c.failed(fmt.Errorf("the certificates have changed and cannot be used, so that the old ones stay: %w", err))
	}
}

func (i Identity) sum() [sha256.Size]byte {
	files := []string{i.Cert, i.Key, i.Authorities}
	for _, p := range i.Others {
		files = append(files, p.Cert, p.Key)
	}
	return pemfile.Sum(files...)
}

func (i Identity) load() (*tls.Config, authorities, error) {
	config := &tls.Config{
		MinVersion: max(i.Least, tls.VersionTLS12), MaxVersion: i.Most, CipherSuites: i.Ciphers, CurvePreferences: i.Groups, SessionTicketsDisabled: i.Whole,
	}
	for _, p := range append([]Pair{i.Pair}, i.Others...) {
		pair, err := p.Load(i.Password)
		if err != nil {
			return nil, nil, err
		}
		config.Certificates = append(config.Certificates, pair)
	}
	var known authorities
	if i.Authorities != "" {
		text, err := pemfile.Read(i.Authorities)
		if err != nil {
			return nil, nil, err
		}
		if config.ClientCAs, err = pemfile.Pool(i.Authorities, text); err != nil {
			return nil, nil, err
		}
		known = parseAuthorities(text)
		known.complete(config.Certificates)
	}
	if i.Trusts != nil || i.Verify && (i.Depth != nil || i.Revoked != nil) {
		config.VerifyConnection = func(state tls.ConnectionState) error { return i.checkChains(state, known) } // also runs for resumed sessions
	}
	switch {
	case i.Trusts != nil: // see Certificates.useTrustStore
	case i.Verify && i.Authorities == "":
		return nil, nil, errors.New("to check clients' certificates there must be authorities to trust (cacertfile)")
	case i.Verify && i.Require:
		config.ClientAuth = tls.RequireAndVerifyClientCert
	case i.Verify:
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	return config, known, nil
}
