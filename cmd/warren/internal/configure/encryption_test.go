package configure

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

func TestATransitTokenFromAnyEditor(t *testing.T) {
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Vault-Token") != "hvs" {
			w.WriteHeader(http.StatusForbidden)
		}
		_, _ = w.Write([]byte(`{"data": {"latest_version": 2}}`))
	}))
	defer engine.Close()
	file := filepath.Join(t.TempDir(), "token")
	v, err := settings.Load(settings.Sources{Environ: []string{"WARREN_ENCRYPTION_TRANSIT_URL=" + engine.URL, "WARREN_ENCRYPTION_TRANSIT_TOKEN_FILE=" + file}})
	if err != nil {
		t.Fatal(err)
	}
	master, err := OpenMaster(t.Context(), v)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"hvs\n", "\ufeffhvs\r\n", "\xff\xfeh\x00v\x00s\x00"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if newest, err := master.Newest(t.Context(), "key:v1"); err != nil || newest != "key:v2" {
			t.Errorf("%q: %q, %v", text, newest, err)
		}
	}
}
