package authority

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/warrenmq/warren/cluster/hosts"
)

// The ALPN names that distinguish connections for certificates from those for messages. On each, the client sends one question and the
// server one reply. Both are JSON, prefixed with its length: 4 bytes, little endian.
const (
	JoinProtocol  = "warren-join/1"  // the client presents no certificate, but a token in the question
	RenewProtocol = "warren-renew/1" // the client presents the certificate that is to be renewed
)

// messageMax bounds a question and a reply.
const messageMax = 16 << 10

// exchangeTime bounds the whole of a connection for a certificate.
const exchangeTime = 10 * time.Second

// question is a node's request.
type question struct {
	Number  []byte `json:"number,omitempty"` // of its token
	Secret  []byte `json:"secret,omitempty"`
	Request []byte `json:"request"`         // PKCS #10, in DER
	Proof   []byte `json:"proof,omitempty"` // of its cookie
	Signs   bool   `json:"signs,omitempty"` // with the cookie: it also asks for the authority's key
}

// reply answers a question.
type reply struct {
	Error       string `json:"error,omitempty"`
	Certificate []byte `json:"certificate,omitempty"` // in DER
	Joined      Joined `json:"joined"`
	// A client that has proved the cookie gets the node's proof, its name, and a token or else the addresses of other nodes.
	Proof     []byte   `json:"proof,omitempty"`
	Node      string   `json:"node,omitempty"`
	Token     string   `json:"token,omitempty"`
	Others    []string `json:"others,omitempty"`
	Authority []byte   `json:"authority,omitempty"` // certificate and key in PEM, for a node that is to sign
	Waiting   *Waiting `json:"waiting,omitempty"`   // instead of a token: the node is in no cluster yet
}

func writeMessage(w io.Writer, what any) error {
	data, err := json.Marshal(what)
	if err != nil {
		return err
	}
	if len(data) > messageMax {
		return fmt.Errorf("%d bytes are more than the %d that there may be", len(data), messageMax)
	}
	_, err = w.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(data))), data...))
	return err
}

func readMessage(r io.Reader, into any) error {
	head := make([]byte, 4)
	if _, err := io.ReadFull(r, head); err != nil {
		return err
	}
	n := binary.LittleEndian.Uint32(head)
	if n > messageMax {
		return fmt.Errorf("%d bytes are more than the %d that there may be", n, messageMax)
	}
	data := make([]byte, n)
	if _, err := io.ReadFull(r, data); err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// Join gets the directory's node a certificate for names from the signing node at address, and stores it together with the reply's Joined.
// It does nothing if the node has joined and has a valid one.
func (d Dir) Join(ctx context.Context, t Token, address string, names Names, now time.Time) error {
	if _, err := readJoined(d.joinedFile()); err == nil && d.Holds(t.fingerprint, names, now) {
		return nil
	}
	return d.join(ctx, t, address, names, now, nil)
}

// join gets a certificate by a token. shared is the authority with its key, if the node is to sign.
func (d Dir) join(ctx context.Context, t Token, address string, names Names, now time.Time, shared []byte) error {
	var ca []byte
	config := &tls.Config{
		MinVersion: tls.VersionTLS13, NextProtos: []string{JoinProtocol},
		InsecureSkipVerify: true, //nolint:gosec // what follows verifies: the node knows its authority by the token, and no names yet
		VerifyConnection: func(state tls.ConnectionState) (err error) {
			ca, err = t.verify(state.PeerCertificates, now)
			return err
		},
	}
	return d.ask(ctx, address, config, names, now, &question{Number: t.number[:], Secret: t.secret[:]}, func() []byte { return ca }, shared)
}

// verify finds the token's authority in a chain, and checks that it has issued the first certificate.
func (t Token) verify(chain []*x509.Certificate, now time.Time) ([]byte, error) {
	for _, c := range chain[1:] {
		if sha256.Sum256(c.Raw) != t.fingerprint {
			continue
		}
		pool := x509.NewCertPool()
		pool.AddCert(c)
		_, err := chain[0].Verify(x509.VerifyOptions{Roots: pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
		return c.Raw, err
	}
	return nil, errors.New("who answers there is not of the cluster that the token is for")
}

// Renew gets the node a new certificate with the names of the one it has. One that is due for renewal at once is kept, but is an error.
func (d Dir) Renew(ctx context.Context, i *Identity, address string) error {
	mine := i.Certificate()
	if len(mine.Certificate) != 2 {
		return fmt.Errorf("%s was not made by warren cluster", i.files.Certificate)
	}
	config := i.TLS()
	config.NextProtos = []string{RenewProtocol}
	names := Names{DNS: mine.Leaf.DNSNames, IP: mine.Leaf.IPAddresses}
	now := time.Now()
	err := d.ask(ctx, address, config, names, now, &question{}, func() []byte { return mine.Certificate[1] }, nil)
	if err == nil && !now.Before(RenewAt(i.Certificate().Leaf)) {
		return fmt.Errorf("the certificate from %s is due for renewal already: check the clocks of both nodes", address)
	}
	return err
}

// SignedAt reports whether the node at an address renews certificates. The trial certificate is discarded.
func (i *Identity) SignedAt(ctx context.Context, address string) bool {
	config, leaf := i.TLS(), i.Certificate().Leaf
	config.NextProtos = []string{RenewProtocol}
	_, _, err := request(ctx, address, config, Names{DNS: leaf.DNSNames, IP: leaf.IPAddresses}, &question{})
	return err == nil
}

// request makes a key, and has it signed at an address. The private key is not sent.
func request(ctx context.Context, address string, config *tls.Config, names Names, q *question) (key *ecdsa.PrivateKey, r reply, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, r, err
	}
	q.Request, err = x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{CommonName: names.first()}, DNSNames: names.DNS, IPAddresses: names.IP,
	}, key)
	if err != nil {
		return nil, r, err
	}
	r, err = roundTrip(ctx, address, config, q.as)
	return key, r, err
}

// as returns q, whatever the connection.
func (q *question) as(*tls.Conn) (*question, error) { return q, nil }

// ask gets a key and its certificate, and stores both. shared, if any, is stored before joined.json: a node that has that file does not
// ask again.
func (d Dir) ask(ctx context.Context, address string, config *tls.Config, names Names, now time.Time, q *question, ca func() []byte, shared []byte) error {
	key, r, err := request(ctx, address, config, names, q)
	if err != nil {
		return err
	}
	if err := checkIssued(r.Certificate, ca(), key, names, now); err != nil {
		return fmt.Errorf("%s answers with a certificate that is of no use: %w", address, err)
	}
	joining := d.joiningFile(sha256.Sum256(ca()))
	if err := writeJoined(joining, r.Joined); err != nil {
		return err
	}
	if err := d.keep(key, r.Certificate, ca()); err != nil {
		return err
	}
	if shared != nil {
		if err := WriteFile(d.authorityFile(), shared); err != nil {
			return err
		}
	}
	if err := d.Learn(r.Joined); err != nil {
		return err
	}
	return os.RemoveAll(joining)
}

// checkIssued checks that a certificate is the one that was requested, and is valid now.
func checkIssued(signed, ca []byte, key *ecdsa.PrivateKey, names Names, now time.Time) error {
	c, err := x509.ParseCertificate(signed)
	if err != nil {
		return err
	}
	authority, err := x509.ParseCertificate(ca)
	if err != nil {
		return err
	}
	if err := c.CheckSignatureFrom(authority); err != nil {
		return err
	}
	if !key.PublicKey.Equal(c.PublicKey) || !names.covered(c) {
		return errors.New("it is for another key, or other names")
	}
	if err := checkDates("it", c, now); err != nil {
		return fmt.Errorf("%w: check the clocks of both nodes", err)
	}
	return nil
}

// roundTrip sends a question and returns the reply. ask builds the question once the connection is established.
func roundTrip(ctx context.Context, address string, config *tls.Config, ask func(*tls.Conn) (*question, error)) (reply, error) {
	conn, r, err := dialAndAsk(ctx, address, config, ask)
	if err == nil {
		_ = conn.Close()
	}
	return r, err
}

// dialAndAsk is like roundTrip, but leaves the connection open unless it fails.
func dialAndAsk(ctx context.Context, address string, config *tls.Config, ask func(*tls.Conn) (*question, error)) (conn net.Conn, r reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	if config.ServerName, _, err = net.SplitHostPort(address); err != nil {
		return nil, r, err
	}
	if conn, err = hosts.Dial(ctx, "tcp", address); err != nil {
		return nil, r, fmt.Errorf("%s: %w", address, err)
	}
	secured := tls.Client(conn, config)
	if err = secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, r, fmt.Errorf("%s: %w", address, err)
	}
	defer context.AfterFunc(ctx, func() { _ = secured.Close() })()
	if r, err = exchange(secured, address, ask); err != nil {
		_ = secured.Close()
		return nil, r, err
	}
	return secured, r, nil
}

func exchange(conn *tls.Conn, address string, ask func(*tls.Conn) (*question, error)) (r reply, err error) {
	q, err := ask(conn)
	if err != nil {
		return r, err
	}
	if err = writeMessage(conn, q); err == nil {
		err = readMessage(conn, &r)
	}
	if err != nil {
		return r, fmt.Errorf("%s gives no answer: %w", address, err)
	}
	if r.Error != "" {
		return r, fmt.Errorf("%s refuses: %s", address, r.Error)
	}
	return r, nil
}
