package authority

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"sync"
	"time"

	"github.com/warrenmq/warren/store/pemfile"
)

// RenewAt is when a certificate is to be renewed: when two thirds of its life are over.
func RenewAt(c *x509.Certificate) time.Time {
	begins := c.NotBefore.Add(clockSkew)
	return begins.Add(c.NotAfter.Sub(begins) * 2 / 3)
}

// Due reports whether a certificate is to be renewed now. That includes one that is not valid yet: the signer's clock was ahead.
func Due(c *x509.Certificate, now time.Time) bool {
	return now.Before(c.NotBefore) || !now.Before(RenewAt(c))
}

// Files are where an Identity is read from. Certificate and key may be in one file.
type Files struct{ Certificate, Key, CA string }

// Files returns the files of the directory's node.
func (d Dir) Files() Files { return Files{d.NodeFile(), d.NodeFile(), d.CAFile()} }

// Identity is a node's certificate, and the authorities by which it verifies others. A changed certificate or key is reloaded with the next
// connection; while it is unusable, the previous certificate is presented. It is safe for concurrent use.
type Identity struct {
	// Failed is called once when the files have changed and cannot be used. It is set before the Identity is used, and may be nil.
	Failed func(error)
	// Checks are what other nodes demand of a certificate. A new one is unusable if it fails one that the previous certificate passes. They
	// are set before the Identity is used.
	Checks []Check

	files Files
	pool  *x509.CertPool

	mu      sync.Mutex
	seen    [sha256.Size]byte // checksum of the files
	broken  bool              // the files with that checksum are unusable
	current *tls.Certificate
}

// Open reads an Identity.
func Open(files Files) (*Identity, error) {
	if _, err := readFile(files.CA); err != nil {
		return nil, err
	}
	pool, err := pemfile.Authorities(files.CA)
	if err != nil {
		return nil, err
	}
	i, err := OpenOwn(files)
	if err == nil {
		i.pool = pool
	}
	return i, err
}

// OpenOwn reads only the certificate and the key. The Identity trusts nobody.
func OpenOwn(files Files) (*Identity, error) {
	i := &Identity{files: files, pool: x509.NewCertPool(), seen: pemfile.Sum(files.Certificate, files.Key)}
	if err := i.read(); err != nil {
		return nil, err
	}
	return i, nil
}

func (i *Identity) read() error {
	c, err := pemfile.Pair(i.files.Certificate, i.files.Key, nil)
	if err == nil && i.current != nil {
		err = cmp.Or(pemfile.Replaces(c.Leaf, i.current.Leaf, time.Now()), i.checkSuccessor(&c))
	}
	if err == nil {
		i.current = &c
	}
	return err
}

// Certificate returns the current certificate.
func (i *Identity) Certificate() *tls.Certificate {
	i.mu.Lock()
	defer i.mu.Unlock()
	seen := pemfile.Sum(i.files.Certificate, i.files.Key)
	if changed := seen != i.seen; changed || i.broken {
		err := i.read()
		i.seen, i.broken = seen, err != nil
		if i.broken && changed && i.Failed != nil {
			i.Failed(fmt.Errorf("%s has changed and cannot be used, so that the old certificate stays: %w", i.files.Certificate, err))
		}
	}
	return i.current
}

// TLS returns a configuration, to listen and to dial, that requires and presents a certificate of the cluster's authority. A node's
// certificate must cover the address at which it is dialled.
func (i *Identity) TLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: i.pool, RootCAs: i.pool,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return i.Certificate(), nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return i.Certificate(), nil },
	}
}
