package authority

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// issued is a certificate of an operator's own CA, with its key.
type issued struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

// issueTo writes a certificate and its key to a file. Without an issuer it is that of a CA.
func issueTo(t *testing.T, file string, by *issued, host string, usages ...x509.ExtKeyUsage) *issued {
	t.Helper()
	public, key, _ := ed25519.GenerateKey(nil)
	c := &issued{&x509.Certificate{
		NotAfter: time.Now().Add(time.Hour), DNSNames: []string{host}, ExtKeyUsage: usages, IsCA: by == nil, BasicConstraintsValid: true,
	}, key}
	if c.Subject.CommonName = host; by == nil {
		by = c
	}
	der, err := x509.CreateCertificate(rand.Reader, c.Certificate, by.Certificate, public, by.key)
	if err != nil {
		t.Fatal(err)
	}
	secret, _ := x509.MarshalPKCS8PrivateKey(key)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})...)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

// TestARenewalByMistakeLeavesTheOldCertificate, and says what is wrong with the new one.
func TestARenewalByMistakeLeavesTheOldCertificate(t *testing.T) {
	dir := t.TempDir()
	file, caFile := filepath.Join(dir, "node.pem"), filepath.Join(dir, "ca.pem")
	other, ca := issueTo(t, caFile, nil, "other"), issueTo(t, caFile, nil, "ours")
	issueTo(t, file, ca, "n1")
	i, err := Open(Files{file, file, caFile})
	if err != nil {
		t.Fatal(err)
	}
	first, said := i.Certificate(), ""
	i.Failed = func(err error) { said = err.Error() }
	i.Checks = []Check{i.CheckChain, CheckHost("n1"), CheckHost("0.0.0.0")} // no certificate passes the last
	for want, renew := range map[string]func(){
		"whose issuer is CN=other": func() { issueTo(t, file, other, "n1") },
		"valid for n2, not n1":     func() { issueTo(t, file, ca, "n2") },
		"both server and client":   func() { issueTo(t, file, ca, "n1", x509.ExtKeyUsageServerAuth) },
		"client authentication":    func() { issueTo(t, file, ca, "n1", x509.ExtKeyUsageClientAuth) },
	} {
		said = ""
		if renew(); i.Certificate() != first || !strings.Contains(said, want) {
			t.Fatalf("%s: it says %q", want, said)
		}
	}
	if issueTo(t, file, ca, "n1", x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth); i.Certificate() == first {
		t.Errorf("a good certificate is not taken: %s", said)
	}
}
