package configure

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

// TestCiphersThatMayBeUsed are named as OpenSSL does, or by their own names.
func TestCiphersThatMayBeUsed(t *testing.T) {
	const oldest, newest = tls.VersionTLS12, tls.VersionTLS13
	for _, c := range []struct {
		ciphers     string
		least, most uint16
		count       int // 0: all that are safe
	}{
		{"", oldest, 0, 0}, {"ECDHE-RSA-AES256-GCM-SHA384 DHE-RSA-AES256-SHA256", oldest, oldest, 1},
		{"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 ECDHE-ECDSA-CHACHA20-POLY1305 ECDHE-RSA-AES128-SHA", oldest, oldest, 3},
		{"TLS_AES_128_GCM_SHA256 TLS_AES_256_GCM_SHA384 TLS_CHACHA20_POLY1305_SHA256 TLS_AES_128_CCM_SHA256", newest, 0, 0},
	} {
		var lines strings.Builder
		for i, name := range strings.Fields(c.ciphers) {
			fmt.Fprintf(&lines, "ssl_options.ciphers.%d = %s\n", i+1, name)
		}
		file := filepath.Join(t.TempDir(), "c.conf")
		if err := os.WriteFile(file, []byte(lines.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		v, err := settings.Load(settings.Sources{Files: []string{file}})
		if err != nil || len(v.Warnings) > 0 {
			t.Fatal(err, v.Warnings)
		}
		if s, err := readTLSParams(v, "ssl_options"); err != nil || s.least != c.least || s.most != c.most || len(s.ciphers) != c.count {
			t.Errorf("%s: %+v, %v", c.ciphers, s, err)
		}
	}
}
