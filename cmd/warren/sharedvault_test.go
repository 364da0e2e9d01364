package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// openVault is a transit engine that hides nothing, and notes which keys were deleted.
func openVault(t *testing.T) (url string, deleted *sync.Map) {
	deleted = &sync.Map{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := path.Base(r.URL.Path)
		if _, gone := deleted.Load(name); gone {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		if r.Method == http.MethodDelete {
			deleted.Store(name, true)
		}
		var asked struct{ Plaintext, Ciphertext string }
		_ = json.NewDecoder(r.Body).Decode(&asked) // not all requests have a body
		_ = json.NewEncoder(w).Encode(map[string]any{"data": map[string]any{
			"latest_version": 1, "ciphertext": "vault:v1:" + asked.Plaintext, "plaintext": strings.TrimPrefix(asked.Ciphertext, "vault:v1:"),
		}})
	}))
	t.Cleanup(s.Close)
	return s.URL, deleted
}

// TestARestoredCopyLeavesTheMasterKeysOfItsOriginal, and deletes those that it has made itself.
func TestARestoredCopyLeavesTheMasterKeysOfItsOriginal(t *testing.T) {
	url, deleted := openVault(t)
	t.Setenv("WARREN_ENCRYPTION_TRANSIT_URL", url)
	t.Setenv("WARREN_ENCRYPTION_TRANSIT_TOKEN", "t")
	dir := t.TempDir()
	data, file, copied := filepath.Join(dir, "data"), filepath.Join(dir, "backup"), filepath.Join(dir, "copy")
	p := run(t, dir, "--data-dir", data)
	sealedVHost(t, data)
	in := secrets(t, p.in("sealed"), 3)
	command(t, "backup", "--data-dir", data, file)
	p.stop()

	command(t, "restore", file, copied)
	p = run(t, dir, "--data-dir", copied)
	administer(t, copied, "renew_vhost_key", "sealed")
	administer(t, copied, "delete_vhost", "sealed")
	administer(t, copied, "add_vhost", "own", "--encrypted")
	administer(t, copied, "delete_vhost", "own")
	eventually(t, "the copy deletes its own key", func() bool {
		for name := range deleted.Range {
			if strings.HasPrefix(name.(string), "warren-own-") {
				return true
			}
		}
		return false
	})
	p.stop()
	wantSecrets(t, run(t, dir, "--data-dir", data).in("sealed"), in)
}
