package journal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

func TestAQuietConsoleLeavesTheFileAlone(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	v, err := settings.Load(settings.Sources{Flags: map[string]string{"log.file": name, "log.console": "true", "log.console.level": "error"}})
	if err != nil {
		t.Fatal(err)
	}
	j, err := Open(v)
	if err != nil {
		t.Fatal(err)
	}
	logger := j.Area("connection")
	logger.Debug().Msg("detail")
	logger.Info().Msg("news")
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(name); err != nil || !strings.Contains(string(text), "news") || strings.Contains(string(text), "detail") {
		t.Errorf("%q, %v", text, err)
	}
}
