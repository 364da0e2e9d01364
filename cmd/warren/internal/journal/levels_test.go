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

func TestTheConsoleMayBeStandardError(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	must(t, err)
	defer file.Close()
	defer func(before *os.File) { os.Stderr = before }(os.Stderr)
	os.Stderr = file
	v, err := settings.Load(settings.Sources{Flags: map[string]string{"log.console.stdio": "stderr"}})
	must(t, err)
	j, err := Open(v)
	must(t, err)
	logger := j.Area("connection")
	logger.Info().Msg("news")
	must(t, j.Close())
	if text, err := os.ReadFile(file.Name()); err != nil || !strings.Contains(string(text), "news") || j.Names[0] != "<stderr>" {
		t.Errorf("%q in %q, %v", text, j.Names, err)
	}
}
