// Package authority owns who belongs to a cluster: a certificate authority that signs nodes' certificates, and the files that a node keeps for it.
//
//  1. Create makes the authority in a Dir, on one node; Issue gives that node a certificate.
//  2. NewToken lets other nodes join for an hour. A token holds the authority's fingerprint, so a joining node authenticates the server
//     before it sends anything. A node that has the Cookie fetches a token by itself.
//  3. Join asks a node that can sign, over a dedicated connection (Server); Renew asks again, with the current certificate.
//  4. Identity provides the TLS configuration for connections; it reloads a renewed certificate by itself.
//
// It does not know what nodes send to each other, and starts no node.
package authority

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"time"
)

// Life is how long an authority's certificate is valid.
const Life = 10 * 365 * 24 * time.Hour

// NodeLife is the default validity of a node's certificate. It is renewed after two thirds of that time.
const NodeLife = 90 * 24 * time.Hour

// clockSkew is how far a certificate is backdated, because clocks differ.
const clockSkew = time.Hour

// Authority can sign certificates of nodes.
type Authority struct {
	certificate *x509.Certificate
	key         crypto.Signer
}

// Create makes an authority and stores it in the directory. If there is one already, it returns that.
func (d Dir) Create(now time.Time) (*Authority, error) {
	if a, err := d.Authority(); err == nil || !errors.Is(err, ErrNone) {
		return a, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	serial, err := serialNumber()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "Warren cluster " + serial.Text(36)[:8]},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(Life), IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	both, err := encodePEM(key, signed)
	if err != nil {
		return nil, err
	}
	if err := WriteFile(d.authorityFile(), both); err != nil {
		return nil, err
	}
	return d.Authority()
}

func serialNumber() (*big.Int, error) {
	return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
}

// Authority reads the authority in the directory; ErrNone if this node cannot sign.
func (d Dir) Authority() (*Authority, error) { return readAuthority(d.authorityFile()) }

// Signer is like Authority, but returns ErrNone for an authority that did not issue the node's certificate: the cluster would reject what it signs.
func (d Dir) Signer() (*Authority, error) {
	a, err := d.Authority()
	if err != nil {
		return nil, err
	}
	own, known, err := d.trusted()
	if err != nil {
		return nil, err
	}
	if known && own != a.Fingerprint() {
		return nil, fmt.Errorf("the key of the authority in %s: %w", d.CAFile(), ErrNone)
	}
	return a, nil
}

func readAuthority(file string) (*Authority, error) {
	p, err := readPair(file)
	if err != nil {
		return nil, err
	}
	key, ok := p.PrivateKey.(crypto.Signer)
	if !ok || !p.Leaf.IsCA {
		return nil, fmt.Errorf("%s is no authority", file)
	}
	return &Authority{p.Leaf, key}, nil
}

// Adopt copies the authority from a file into the directory, so that this node can sign too. It fails if the directory has a different one.
func (d Dir) Adopt(file string) (*Authority, error) {
	a, err := readAuthority(file)
	if err != nil {
		return nil, err
	}
	mine, err := d.Authority()
	switch {
	case err == nil && mine.certificate.Equal(a.certificate):
		return mine, nil
	case err == nil:
		return nil, fmt.Errorf("%s is another authority than the one in %s", file, d)
	case !errors.Is(err, ErrNone):
		return nil, err
	}
	data, err := readFile(file)
	if err != nil {
		return nil, err
	}
	return a, WriteFile(d.authorityFile(), data)
}

// Fingerprint is the SHA-256 of the authority's certificate.
func (a *Authority) Fingerprint() [sha256.Size]byte { return sha256.Sum256(a.certificate.Raw) }

// sign makes a certificate for a node's key. It is valid as a server certificate for the names, and as a client certificate.
func (a *Authority) sign(key any, names Names, now time.Time, life time.Duration) ([]byte, error) {
	if err := checkAuthority(a.certificate, now); err != nil {
		return nil, err
	}
	serial, err := serialNumber()
	if err != nil {
		return nil, err
	}
	end := now.Add(life)
	if end.After(a.certificate.NotAfter) {
		end = a.certificate.NotAfter
	}
	return x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: names.first()}, NotBefore: now.Add(-clockSkew), NotAfter: end,
		DNSNames: names.DNS, IPAddresses: names.IP, KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, a.certificate, key, a.key)
}

// Issue gives the directory's node a certificate for names, unless it has one that is not yet due for renewal. It reports whether it did.
func (d Dir) Issue(a *Authority, names Names, now time.Time, life time.Duration) (bool, error) {
	if d.Holds(a.Fingerprint(), names, now) {
		return false, nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return false, err
	}
	signed, err := a.sign(key.Public(), names, now, life)
	if err != nil {
		return false, err
	}
	return true, d.keep(key, signed, a.certificate.Raw)
}

// Reissue calls Issue with the node's own Signer. If the current certificate covers names, its additional names are kept.
func (d Dir) Reissue(names Names, now time.Time, life time.Duration) (bool, error) {
	a, err := d.Signer()
	if err != nil {
		return false, err
	}
	if p, err := readPair(d.NodeFile()); err == nil && names.covered(p.Leaf) {
		names = Names{DNS: p.Leaf.DNSNames, IP: p.Leaf.IPAddresses}
	}
	return d.Issue(a, names, now, life)
}

// Names are the host names and IP addresses at which a node is reached.
type Names struct {
	DNS []string
	IP  []net.IP
}

// namesMax is how many names a certificate has at most.
const namesMax = 32

// ErrNoAddress is returned for an address at which a node cannot be reached: its host is empty or a wildcard.
var ErrNoAddress = errors.New("is no address under which others reach this node")

// NamesOf returns the hosts of addresses.
func NamesOf(addresses ...string) (n Names, err error) {
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return n, fmt.Errorf("%q: %w", address, err)
		}
		ip := net.ParseIP(host)
		if host == "" || ip != nil && ip.IsUnspecified() {
			return n, fmt.Errorf("%s %w", address, ErrNoAddress)
		}
		n.add(host, ip)
	}
	return n, nil
}

func (n *Names) add(host string, ip net.IP) {
	switch {
	case ip == nil && !slices.Contains(n.DNS, host):
		n.DNS = append(n.DNS, host)
	case ip != nil && !slices.ContainsFunc(n.IP, ip.Equal):
		n.IP = append(n.IP, ip)
	}
}

// first returns the common name for a certificate, "" if there is none.
func (n *Names) first() string { return cmp.Or(n.all()...) }

// covered reports whether a certificate has all the names.
func (n *Names) covered(c *x509.Certificate) bool {
	for _, name := range n.DNS {
		if !slices.Contains(c.DNSNames, name) {
			return false
		}
	}
	for _, ip := range n.IP {
		if !slices.ContainsFunc(c.IPAddresses, ip.Equal) {
			return false
		}
	}
	return true
}

// encodePEM encodes a private key and certificates as one PEM text, so that they are replaced atomically.
func encodePEM(key crypto.Signer, certificates ...[]byte) (text []byte, err error) {
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c})...)
	}
	return append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), nil
}

func readPair(file string) (*tls.Certificate, error) {
	data, err := readFile(file)
	if err != nil {
		return nil, err
	}
	p, err := tls.X509KeyPair(data, data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return &p, nil
}
