package settings

import (
	"os"
	"path/filepath"
	"testing"
)

// TestAReloadOfAnEmptiedFileKeepsTheProtectionOfLogins, unless a comment shows that it is meant.
func TestAReloadOfAnEmptiedFileKeepsTheProtectionOfLogins(t *testing.T) {
	file := filepath.Join(t.TempDir(), "rabbitmq.conf")
	loaded := func(text string) *Values {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		v, err := Load(Sources{Files: []string{file}})
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for before, refused := range map[string]bool{"loopback_users.admin = true": true, "login_failures_user = 1": true, "password_hash = sha512": true, "heartbeat = 1": false} {
		v := loaded(before)
		if err := v.Vanished(loaded("\n")); (err != nil) != refused {
			t.Errorf("%s, and then nothing: %v", before, err)
		}
		if err := v.Vanished(loaded("# nothing")); err != nil {
			t.Errorf("%s, and then a comment: %v", before, err)
		}
	}
}
