package journal

import (
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker/audit"
	"github.com/warrenmq/warren/broker/settings"
)

// rotated opens a journal in a directory, with settings of log.file.rotation as pairs of key and value.
func rotated(t *testing.T, dir string, pairs ...string) *Journal {
	t.Helper()
	flags := map[string]string{"log.console": "false", "log.dir": dir, "log.file": "log", "log.audit": "./log"}
	for i := 0; i < len(pairs); i += 2 {
		flags["log.file.rotation."+pairs[i]] = pairs[i+1]
	}
	v, err := settings.Load(settings.Sources{Flags: flags})
	must(t, err)
	j, err := Open(v)
	must(t, err)
	t.Cleanup(func() { must(t, j.Close()) })
	return j
}

// contents returns the text of every file of a directory.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	entries, err := os.ReadDir(dir)
	must(t, err)
	for _, entry := range entries {
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		must(t, err)
		if strings.HasSuffix(entry.Name(), ".gz") {
			packed, err := gzip.NewReader(strings.NewReader(string(text)))
			must(t, err)
			text, err = io.ReadAll(packed)
			must(t, err)
		}
		all[entry.Name()] = string(text)
	}
	return all
}

// TestALogIsRotatedBySize: the newest files are kept, and no line is cut or missing in them.
func TestALogIsRotatedBySize(t *testing.T) {
	for _, c := range []struct {
		count, compress string
		want            map[string]string
	}{
		{"0", "false", map[string]string{"log": "8,"}},
		{"1", "false", map[string]string{"log": "8,", "log.0": "6,7,"}},
		{"3", "true", map[string]string{"log": "8,", "log.0.gz": "6,7,", "log.1.gz": "4,5,", "log.2.gz": "2,3,"}},
		{"2000000000", "false", map[string]string{"log": "8,", "log.0": "6,7,", "log.1": "4,5,", "log.2": "2,3,", "log.3": "0,1,"}},
	} {
		dir := t.TempDir()
		f := rotated(t, dir, "size", "3", "count", c.count, "compress", c.compress).files[0]
		for i := range 9 {
			_, err := fmt.Fprintf(f, "%d,", i)
			must(t, err)
		}
		f.rotation.compressing.Wait()
		if got := contents(t, dir); !maps.Equal(got, c.want) {
			t.Errorf("count %s: %q", c.count, got)
		}
	}
}

// TestALogOfYesterdayIsRotated, also by the next process; one that an operator has moved aside is left alone.
func TestALogOfYesterdayIsRotated(t *testing.T) {
	for name, want := range map[string]map[string]string{"log": {"log": "new", "log.0": "old"}, "moved": {"log": "new", "moved": "old"}} {
		dir := t.TempDir()
		file := filepath.Join(dir, "log")
		must(t, os.WriteFile(file, []byte("old"), 0o600))
		must(t, os.Chtimes(file, time.Time{}, time.Now().Add(-50*time.Hour)))
		f := rotated(t, dir, "date", "$D0", "count", "5").files[0]
		must(t, os.Rename(file, filepath.Join(dir, name)))
		_, err := f.Write([]byte("new"))
		if must(t, err); !maps.Equal(contents(t, dir), want) {
			t.Errorf("%q, want %q", contents(t, dir), want)
		}
	}
}

// TestAFileSystemsClockMayBeBehind: the moment still comes once.
func TestAFileSystemsClockMayBeBehind(t *testing.T) {
	dir := t.TempDir()
	f := rotated(t, dir, "date", "$ML", "count", "5").files[0]
	must(t, os.WriteFile(f.name, []byte("old"), 0o600))
	must(t, os.Chtimes(f.name, time.Time{}, time.Date(2028, time.February, 28, 23, 59, 0, 0, time.UTC)))
	file, err := os.Stat(f.name)
	must(t, err)
	now := time.Date(2028, time.February, 29, 0, 0, 0, 0, time.UTC)
	if first, second := f.rotation.isDue(file, now), f.rotation.isDue(file, now.Add(time.Millisecond)); !first || second {
		t.Errorf("due: %v, and then %v", first, second)
	}
}

// TestAnAuditLogInTheSameFileIsRotatedWithIt.
func TestAnAuditLogInTheSameFileIsRotatedWithIt(t *testing.T) {
	dir := t.TempDir()
	j := rotated(t, dir, "size", "1")
	logger := j.Area("default")
	logger.Info().Msg("one")
	logger.Info().Msg("two")
	j.Audit.Record(audit.Event{Action: "user.login"})
	j.outlets[0].flush()
	if got := contents(t, dir); !strings.Contains(got["log"], "user.login") {
		t.Errorf("%q", got)
	}
}

func TestWhenALogIsRotated(t *testing.T) {
	zone := time.FixedZone("", 5*3600+1800)
	since := time.Date(2028, time.February, 9, 10, 20, 30, 0, zone) // a Wednesday
	for text, want := range map[string]string{
		"$H0": "02-09 11:00", "$H30": "02-09 10:30", "$H20": "02-09 11:20", "$D0": "02-10 00:00", `"$D23"`: "02-09 23:00", "$D10H25": "02-09 10:25",
		"$W0": "02-13 00:00", "$W3D9": "02-16 09:00", "$M1": "03-01 00:00", "$M31D6": "03-31 06:00", "$ML": "02-29 00:00",
	} {
		s, err := parseSchedule(text)
		must(t, err)
		at, err := time.ParseInLocation("2006-01-02 15:04", "2028-"+want, zone)
		must(t, err)
		if s.strikes(since.UTC(), at.Add(-time.Second)) || !s.strikes(since.UTC(), at) || s.strikes(at, at.Add(time.Minute)) {
			t.Errorf("%s does not strike once, at %s", text, want)
		}
	}
	for _, text := range []string{"$", "daily", "$D24", "$W7", "$M0", "$M32", "$H60", "$D0 "} {
		dir := t.TempDir()
		rotated(t, dir, "date", text+"x").outlets[0].flush()
		if _, err := parseSchedule(text); err == nil || !strings.Contains(contents(t, dir)["log"], "log.file.rotation.date") {
			t.Errorf("%q: %v; the log: %q", text, err, contents(t, dir))
		}
	}
}
