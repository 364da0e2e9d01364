package configure

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
)

func TestTheNameOfADirectoryIsNoPattern(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "[prod] broker")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"a.conf": "heartbeat = 7", "b.json": "{}", ".hidden": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if list, err := readDefinitions(dir); err != nil || len(list) != 2 {
		t.Errorf("%d files of definitions: %v", len(list), err)
	}
	v, err := settings.Load(settings.Sources{Flags: map[string]string{"config": dir}})
	if err != nil || v.Number("heartbeat") != 7 {
		t.Errorf("the settings in it are not read: %v", err)
	}
}

func TestDefinitionsBehindALinkToNowhereAreMissed(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("nowhere", filepath.Join(dir, "users.json")); err != nil {
		t.Fatal(err)
	}
	if _, err := readDefinitions(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the error is %v", err)
	}
}
