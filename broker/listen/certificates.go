package listen

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/store/pemfile"
)

// Pair is the files of a certificate and of its private key, in PEM.
type Pair struct{ Cert, Key string }

// Identity says what a server shows of itself, and what it wants to see.
type Identity struct {
	Pair
	// Password opens private keys that are encrypted.
	Password string
	// Others are further certificates, for clients that ask for one of the names in them.
	Others []Pair
	// Authorities is a PEM file of those who may have signed a client's certificate; "" is none.
	Authorities string
	// Verify tells that a client's certificate is checked, if it shows one; Require that it must.
	Verify, Require bool
	// Trusts tells which clients' certificates are trusted though no authority vouches for them. With it every certificate is checked.
	// Nil: none.
	Trusts func(*x509.Certificate) bool
	// Depth is how many certificates may stand between a client's and its authority's. Nil: any number.
	Depth *int
	// Revoked refuses a client whose certificate, or one above it, was revoked; it is given the chain, the client's first. Nil:
	// nobody asks.
	Revoked func(chain []*x509.Certificate) error
	// Least and Most are the versions of TLS that are spoken. Default: 1.2 and up.
	Least, Most uint16
	// Ciphers of TLS 1.2 may be used. Nil: all that are safe.
	Ciphers []uint16
	// Whole wants a whole handshake of every connection: none is shortened by what an earlier one knew.
	Whole bool
}

// Certificates keeps what the files of an Identity hold. When a file changes, later handshakes see what is new; if that
// cannot be used, what was stays.
type Certificates struct {
	identity Identity
	failed   func(error)
	current  atomic.Pointer[tls.Config]
	signers  atomic.Pointer[x509.CertPool] // the authorities, if Identity.Trusts has a say beside them

	mu     sync.Mutex // guards what follows
	looked time.Time
	warned time.Time // that a certificate ends
	seen   [sha256.Size]byte
	broken bool // what was seen could not be used
}

// lookEvery is how often the files are looked at, at most: with a handshake, when this time is over.
const lookEvery = time.Second

// LoadCertificates reads the files. failed is told when they have changed and cannot be used.
func LoadCertificates(identity Identity, failed func(error)) (*Certificates, error) {
	c := &Certificates{identity: identity, failed: failed}
	c.seen, c.looked = identity.sum(), time.Now()
	err := c.Reload()
	if err == nil {
		c.warn(time.Now())
	}
	return c, err
}

// warnEvery is how often somebody is told of a certificate that ends.
const warnEvery = 24 * time.Hour

// warn tells of a certificate that has ended, or has less than a tenth of its time left: clients go away without saying why.
func (c *Certificates) warn(now time.Time) {
	if c.failed == nil || now.Sub(c.warned) < warnEvery {
		return
	}
	for _, pair := range c.current.Load().Certificates {
		begin, end := pair.Leaf.NotBefore, pair.Leaf.NotAfter
		if end.Sub(now) > end.Sub(begin)/10 {
			continue
		}
		c.warned = now
		c.failed(fmt.Errorf("the certificate of %s is good until %s: then clients refuse it", pair.Leaf.Subject, end.UTC().Format(time.RFC3339)))
	}
}

// Reload reads the files anew.
func (c *Certificates) Reload() error {
	config, err := c.identity.load()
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
		c.trusting(config)
	}
	c.current.Store(config)
	return nil
}

// Expiry is when the first of the certificates ends.
func (c *Certificates) Expiry() (first time.Time) {
	for _, pair := range c.current.Load().Certificates {
		if end := pair.Leaf.NotAfter; first.IsZero() || end.Before(first) {
			first = end
		}
	}
	return first
}

// look reads the files anew if they have changed, or could not be used: permissions or file descriptors may have been lacking, or a
// certificate not valid yet.
func (c *Certificates) look() {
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

func (i Identity) load() (*tls.Config, error) {
	config := &tls.Config{MinVersion: max(i.Least, tls.VersionTLS12), MaxVersion: i.Most, CipherSuites: i.Ciphers, SessionTicketsDisabled: i.Whole}
	for _, p := range append([]Pair{i.Pair}, i.Others...) {
		pair, err := p.Load(i.Password)
		if err != nil {
			return nil, err
		}
		config.Certificates = append(config.Certificates, pair)
	}
	if i.Authorities != "" {
		text, err := pemfile.Read(i.Authorities)
		if err != nil {
			return nil, err
		}
		if config.ClientCAs, err = pemfile.Pool(i.Authorities, text); err != nil {
			return nil, err
		}
		complete(config.Certificates, text)
	}
	switch {
	case i.Trusts != nil:
		return config, nil // see Certificates.trusting
	case i.Verify && i.Authorities == "":
		return nil, errors.New("to check clients' certificates there must be authorities to trust (cacertfile)")
	case i.Verify && i.Require:
		config.ClientAuth = tls.RequireAndVerifyClientCert
	case i.Verify:
		config.ClientAuth = tls.VerifyClientCertIfGiven
	}
	if i.Verify && (i.Depth != nil || i.Revoked != nil) {
		config.VerifyConnection = i.judge // also of sessions that are resumed
	}
	return config, nil
}

// complete adds to chains what a client needs to get from a certificate to an authority that it knows. Those who issue certificates give the
// intermediate ones in a file of their own, which RabbitMQ's users name as the authorities'.
func complete(chains []tls.Certificate, authorities []byte) {
	var known []*x509.Certificate
	for block, rest := pem.Decode(authorities); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil && !bytes.Equal(c.RawSubject, c.RawIssuer) { // a client has the roots, or trusts none
			known = append(known, c)
		}
	}
	for i := range chains {
		chain := &chains[i].Certificate
		last, err := x509.ParseCertificate((*chain)[len(*chain)-1])
		for err == nil && len(*chain) <= len(known) {
			at := slices.IndexFunc(known, func(c *x509.Certificate) bool { return last.CheckSignatureFrom(c) == nil })
			if at < 0 {
				break
			}
			last = known[at]
			*chain = append(*chain, last.Raw)
		}
	}
}

// judge refuses a client that has no chain of certificates that is short enough and not revoked.
func (i Identity) judge(state tls.ConnectionState) error {
	var err error
	for _, chain := range state.VerifiedChains {
		err = nil
		switch between := len(chain) - 2; {
		case i.Depth != nil && between > *i.Depth:
			err = fmt.Errorf("there are %d certificates between the client's and its authority's, %d are allowed", between, *i.Depth)
		case i.Revoked != nil:
			err = i.Revoked(chain)
		}
		if err == nil {
			return nil
		}
	}
	return err
}
