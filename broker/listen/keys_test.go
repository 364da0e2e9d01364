package listen

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

// TestKeysWithAPassword are opened in each form that OpenSSL and Java write, and with no other password.
func TestKeysWithAPassword(t *testing.T) {
	keys, err := filepath.Glob("testdata/*.key")
	if err != nil || len(keys) < 6 {
		t.Fatal(keys, err)
	}
	for _, key := range keys {
		pair := Pair{Cert: "testdata/keys.pem", Key: key}
		if _, err := pair.Load("canary"); err != nil {
			t.Errorf("%s: %v", key, err)
		}
		if strings.HasSuffix(key, "open.key") {
			continue
		}
		for password, want := range map[string]string{"": "its password is not said", "crow": "does not open"} {
			if _, err := pair.Load(password); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), key) {
				t.Errorf("%s with %q: %v", key, password, err)
			}
		}
	}
}

// TestFilesThatAreNotSupported are refused with a way out. The password is right, and is not blamed.
func TestFilesThatAreNotSupported(t *testing.T) {
	const dir = "testdata/unsupported/"
	good := Pair{"testdata/keys.pem", "testdata/open.key"}
	for _, c := range []struct {
		pair              Pair
		authorities, want string
	}{
		{Pair{good.Cert, dir + "md5.key"}, "", "openssl pkcs8"},
		{Pair{good.Cert, dir + "pbes1.key"}, "", "openssl pkcs8"},
		{Pair{Cert: dir + "ed448.pem"}, "", "P-256"},
		{Pair{dir + "brainpool.pem", good.Key}, "", "P-256"},
		{Pair{dir + "trusted.pem", good.Key}, "", "openssl x509"},
		{good, dir + "brainpool.pem", "P-256"},
		{good, dir + "trusted.pem", "openssl x509"},
	} {
		_, err := LoadCertificates(Identity{Pair: c.pair, Password: "canary", Authorities: c.authorities}, nil)
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), dir) || errors.Is(err, errPassword) {
			t.Errorf("%v: %v", c, err)
		}
	}
}
