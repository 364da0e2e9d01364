package store

import (
	"errors"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/keys"
)

// tree gives every file and directory below one.
func tree(t *testing.T, fs vfs.FS, dir string) (all []string) {
	t.Helper()
	for _, name := range list(t, fs, dir) {
		at := path.Join(dir, name)
		all = append(all, at)
		if info, err := fs.Stat(at); err == nil && info.IsDir() {
			all = append(all, tree(t, fs, at)...)
		}
	}
	return all
}

func makeFile(t *testing.T, fs vfs.FS, file string) {
	t.Helper()
	must(t, fs.MkdirAll(path.Dir(file), 0o700))
	f, err := fs.Create(file, vfs.WriteCategoryUnspecified)
	must(t, err)
	_, err = f.Write([]byte("something"))
	must(t, errors.Join(err, f.Close()))
}

// TestWhatIsNotOursIsLeftAlone: the data of RabbitMQ, whichever of its directories is given, and other databases. Nothing is made there.
// What an administrator or a file system puts into a directory is no reason to refuse it.
func TestWhatIsNotOursIsLeftAlone(t *testing.T) {
	node := []string{"quorum/rabbit@host/names.dets", "msg_stores/vhosts/ABC/recovery.dets", "coordination/rabbit@host/0001.wal", "node-type.txt", "rabbit_serial"}
	below := func(dir string, files []string) (all []string) {
		for _, file := range files {
			all = append(all, path.Join(dir, file))
		}
		return all
	}
	for name, c := range map[string]struct {
		files   []string
		refused string // what the text names; "": it opens
	}{
		"the image's home of RabbitMQ":  {append(below("mnesia/rabbit@host", node), ".erlang.cookie", "mnesia/rabbit@host.pid"), "RabbitMQ"},
		"its base":                      {append(below("rabbit@host", node), "rabbit@host-plugins-expand/x", "rabbit@host.pid"), "RabbitMQ"},
		"a node's own":                  {node, "RabbitMQ"},
		"one from before there was Ra":  {[]string{"rabbit@host/schema.DAT", "rabbit@host/DECISION_TAB.LOG"}, "RabbitMQ"},
		"another database":              {[]string{"CURRENT", "MANIFEST-000004", "000005.sst", "LOCK"}, "another program"},
		"tables that nothing names":     {[]string{"000005.sst"}, "MANIFEST-"},
		"values that nothing names":     {[]string{"000005-1-900.values"}, "MANIFEST-"},
		"a million files, no marker":    {[]string{"000005.sst", "MANIFEST-999000", "MANIFEST-1002000"}, ".MANIFEST-1002000"},
		"a new disk":                    {[]string{"lost+found/x"}, ""},
		"a cookie, settings and others": {[]string{".erlang.cookie", "rabbit@host.pid", "warren.conf", "cluster/node.pem", "etcd/member/snap/db", "damaged-20260101T000000/000005.sst"}, ""},
		"the broker's log":              {[]string{"warren.log", "rabbit@host.log"}, ""},
		"a log that nothing names":      {[]string{"000005.log"}, "MANIFEST-"},
		"nothing":                       {nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			must(t, fs.MkdirAll("data", 0o700))
			for _, file := range c.files {
				makeFile(t, fs, path.Join("data", file))
			}
			before := tree(t, fs, "data")
			if c.refused == "" {
				s := openAt(t, fs)
				s.set(t, "x", "y")
				must(t, s.Close())
				s = openAt(t, fs)
				s.want(t, "x", "y")
				must(t, s.Close())
				return
			}
			for _, readOnly := range []bool{false, true} {
				if _, err := Open("data", Options{FS: fs, ReadOnly: readOnly}); err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("read only %v: %v", readOnly, err)
				}
			}
			if f, err := Verify(fs, "data"); err == nil && len(f.Damage) == 0 {
				t.Error("verify is content")
			}
			if after := tree(t, fs, "data"); !slices.Equal(before, after) && !slices.Equal(append(before, "data/LOCK"), after) {
				t.Errorf("%q became %q", before, after)
			}
		})
	}
}

// TestPebblesFormatIsOurs: a directory is written in the format that is named here, and not in the newest that a newer Pebble knows, after
// which no older Warren would open it. Whoever raises it breaks the way back, and says so to those who upgrade.
func TestPebblesFormatIsOurs(t *testing.T) {
	fs := vfs.NewMem()
	must(t, openAt(t, fs).Close())
	const written = 24
	about, err := pebble.Peek("data", fs)
	must(t, err)
	if about.FormatMajorVersion != written || formatVersion != written {
		t.Errorf("new directories have format %d, and not %d", about.FormatMajorVersion, written)
	}
	for _, name := range list(t, fs, "data") {
		if strings.HasPrefix(name, markerPrefix+formatMarker) {
			must(t, fs.Rename(path.Join("data", name), path.Join("data", markerName(formatMarker, "025"))))
		}
	}
	before := list(t, fs, "data")
	_, err = Open("data", Options{FS: fs})
	if err == nil || !strings.Contains(err.Error(), "format 25, which a newer Warren has written") || errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
	if after := list(t, fs, "data"); !slices.Equal(before, after) {
		t.Errorf("%q became %q", before, after)
	}
}

// TestACrashWhileADirectoryIsMade leaves one that opens, wherever it comes.
func TestACrashWhileADirectoryIsMade(t *testing.T) {
	fs := vfs.NewCrashableMem()
	must(t, fs.MkdirAll("data", 0o700))
	var left []*vfs.MemFS
	counting := &stepFS{FS: fs, step: func() { left = append(left, copyOf(fs)) }}
	s, err := Open("data", Options{FS: counting})
	must(t, err)
	must(t, s.Close())
	if len(left) < 5 {
		t.Fatalf("%d steps", len(left))
	}
	for i, fs := range left {
		s, err := Open("data", Options{FS: fs})
		if err != nil {
			t.Errorf("after step %d: %v\n%s", i, err, fs)
			continue
		}
		s.set(t, "x", "y")
		must(t, s.Close())
	}
}

// stepFS tells of every file that is made, renamed or removed, before it is.
type stepFS struct {
	vfs.FS
	step func()
}

func (s *stepFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	s.step()
	return s.FS.Create(name, category)
}

func (s *stepFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	s.step()
	return s.FS.OpenReadWrite(name, category, opts...)
}

func (s *stepFS) Rename(from, to string) error { s.step(); return s.FS.Rename(from, to) }
func (s *stepFS) Remove(name string) error     { s.step(); return s.FS.Remove(name) }

// TestTheMarkOfWhatIsSyncedAloneIsNoDirectory: it is what is left last when the files are set aside.
func TestTheMarkOfWhatIsSyncedAloneIsNoDirectory(t *testing.T) {
	fs := vfs.NewMem()
	makeFile(t, fs, path.Join("data", keys.SyncedFile))
	if _, err := Open("data", Options{FS: fs}); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}

// TestANewDirectoryBeginsInItsFormat, and does not sync its way through those before. So does one that a crash has left with the marker alone.
func TestANewDirectoryBeginsInItsFormat(t *testing.T) {
	for _, crashed := range []bool{false, true} {
		fs := vfs.NewMem()
		if crashed {
			must(t, fs.MkdirAll("data", 0o700))
			must(t, markFormat(fs, "data"))
		}
		s := openAt(t, fs)
		if got := s.DB.FormatMajorVersion(); got != formatVersion {
			t.Errorf("the format is %s", got)
		}
		if syncs, _ := s.Written(); syncs > 12 {
			t.Errorf("%d syncs", syncs)
		}
		must(t, s.Close())
	}
}
