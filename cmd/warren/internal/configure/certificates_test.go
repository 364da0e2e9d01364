package configure

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/settings"
)

// signedBy makes a CA's certificate; a root if parent is nil.
func signedBy(t *testing.T, parent *x509.Certificate, name string) *x509.Certificate {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true}
	if parent == nil {
		parent = c
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), key)
	if err == nil {
		c, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// trusting returns settings in which definitions.tls has a depth, and a CA file with these certificates.
func trusting(t *testing.T, depth int, certificates ...[]byte) *settings.Values {
	t.Helper()
	var text []byte
	for _, der := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	ca, file := filepath.Join(t.TempDir(), "ca.pem"), filepath.Join(t.TempDir(), "c.conf")
	lines := fmt.Appendf(nil, "definitions.tls.cacertfile = %s\ndefinitions.tls.depth = %d\n", ca, depth)
	if err := errors.Join(os.WriteFile(ca, text, 0o600), os.WriteFile(file, lines, 0o600)); err != nil {
		t.Fatal(err)
	}
	v, err := settings.Load(settings.Sources{Files: []string{file}})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestIntermediatesInTheCAFileCountForAServersDepth(t *testing.T) {
	root := signedBy(t, nil, "root")
	middle := signedBy(t, root, "middle")
	for depth := range 2 {
		config, err := ClientTLS(trusting(t, depth, middle.Raw, root.Raw), "definitions.tls")
		if err != nil {
			t.Fatal(err)
		}
		chains, err := signedBy(t, middle, "server").Verify(x509.VerifyOptions{Roots: config.RootCAs})
		if err != nil {
			t.Fatal(err)
		}
		if err := config.VerifyConnection(tls.ConnectionState{VerifiedChains: chains}); (err == nil) != (depth == 1) {
			t.Errorf("depth %d: %v", depth, err)
		}
	}
}

func TestAnUnusableCertificateInACAFileIsReported(t *testing.T) {
	root := signedBy(t, nil, "root")
	var warnings []error
	_, err := Broker(trusting(t, 1, root.Raw, root.Raw[:50]), func(err error) { warnings = append(warnings, err) })
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0].Error(), "ca.pem: certificate 2 ") {
		t.Error(err, warnings)
	}
}
