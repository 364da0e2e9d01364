package journal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/settings"
)

func TestARotatedFileThatCannotMoveIsNotOverwritten(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log")
	err := errors.Join(os.WriteFile(name, []byte("new"), 0o600), os.WriteFile(name+".0", []byte("old"), 0o600), os.MkdirAll(name+".1/obstacle", 0o700))
	if err != nil {
		t.Fatal(err)
	}
	err = (&rotation{count: 2}).rotate(name)
	if text, _ := os.ReadFile(name + ".0"); err == nil || string(text) != "old" {
		t.Errorf("it holds %q: %v", text, err)
	}
}

// TestAFileThatCannotBeOpenedAtItsRotationIsOpenedLater, and not only at the next rotation: the old one may be gone.
func TestAFileThatCannotBeOpenedAtItsRotationIsOpenedLater(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "log")
	must(t, errors.Join(os.WriteFile(file, []byte("old\n"), 0o600), os.Chtimes(file, time.Time{}, time.Now().Add(-40*24*time.Hour))))
	f := rotated(t, dir, "date", "$M1").files[0]
	must(t, errors.Join(os.Remove(file), os.Mkdir(file, 0o700)))
	_, err := f.Write([]byte("first\n"))
	must(t, errors.Join(err, os.Remove(file)))
	_, err = f.Write([]byte("second\n"))
	if must(t, err); contents(t, dir)["log"] != "second\n" {
		t.Errorf("%q", contents(t, dir))
	}
}

// TestAProcessBeginsALineOfItsOwn, also if the one before has ended on a full disk.
func TestAProcessBeginsALineOfItsOwn(t *testing.T) {
	for before, want := range map[string]string{"": "{", "whole\n": "whole\n{", "cut": "cut\n{"} {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "log"), []byte(before), 0o600))
		j := rotated(t, dir)
		j.Audit.Record(audit.Event{Action: "user.login"})
		j.outlets[0].flush()
		if got := contents(t, dir)["log"]; !strings.HasPrefix(got, want) {
			t.Errorf("after %q: %q", before, got)
		}
	}
}

// TestFilesAreNamedByTheirWholePath: the tools that open them work in other directories.
func TestFilesAreNamedByTheirWholePath(t *testing.T) {
	t.Chdir(t.TempDir())
	v, err := settings.Load(settings.Sources{Flags: map[string]string{"log.console": "false", "log.file": "main", "log.queue.file": "queues"}})
	must(t, err)
	j, err := Open(v)
	must(t, err)
	if must(t, j.Close()); len(j.Names) != 2 || !filepath.IsAbs(j.Names[0]) || !filepath.IsAbs(j.Names[1]) {
		t.Errorf("%q", j.Names)
	}
}

func TestAFileThatCannotBeCompressedStays(t *testing.T) {
	name := filepath.Join(t.TempDir(), "log.0")
	must(t, errors.Join(os.WriteFile(name, []byte("old"), 0o600), os.Mkdir(name+".gz", 0o700)))
	compress(name)
	if text, err := os.ReadFile(name); string(text) != "old" {
		t.Error(err)
	}
}

// TestALinkIsNotRotated: it may be /dev/stdout.
func TestALinkIsNotRotated(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink("target", filepath.Join(dir, "log")); err != nil {
		t.Skip("there are no links here:", err)
	}
	f := rotated(t, dir, "size", "1").files[0]
	for _, line := range []string{"a", "b"} {
		_, err := f.Write([]byte(line))
		must(t, err)
	}
	if got := contents(t, dir); got["log"] != "ab" || got["target"] != "ab" {
		t.Errorf("%q", got)
	}
}
