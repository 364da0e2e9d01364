package datatools

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestAnExportTakesTheMasterKeyFromTheHighestSource: the settings of the machine's broker may name another kind of key than the data need.
func TestAnExportTakesTheMasterKeyFromTheHighestSource(t *testing.T) {
	const transit = "encryption.transit.url = http://127.0.0.1:1"
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	key := write("key", base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{7}, 32)))
	for _, c := range []struct {
		file  string
		flags []string
		says  string // "": the key is read
	}{
		{"encryption.key_command = exit 3", []string{"--encryption-key-file", key}, ""},
		{transit, []string{"--encryption-key-file", key}, ""},
		{"encryption.key_file = " + key, []string{"--encryption-key-command", "exit 3"}, "exit status 3"},
		{"encryption.key_file = " + key, []string{"--encryption-transit-url", "http://127.0.0.1:1"}, "wants a token"},
		{transit, []string{"--encryption-key-file", ""}, "wants a token"},
		{"", []string{"--encryption-key-file", key, "--encryption-key-command", "exit 3"}, "only one can say"},
	} {
		values, _, err := settingsAndPath(append(c.flags, "--config", write("warren.conf", c.file), dir), errStoreUsage)
		if err != nil {
			t.Fatal(err)
		}
		master, err := openMaster(values)
		if c.says == "" && (err != nil || master == nil) || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("%q with %q: %v", c.file, c.flags, err)
		}
	}
}
