package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestNewDirectoriesAboveAStoreOutliveAPowerCut, and with them what was said to be on the disk.
func TestNewDirectoriesAboveAStoreOutliveAPowerCut(t *testing.T) {
	for _, dir := range []string{"data", "/data/", "a/b/data", "/a/b/c/data"} {
		fs := vfs.NewCrashableMem()
		s, err := Open(dir, Options{FS: fs, Fatal: func(err error) { t.Error(err) }})
		must(t, err)
		s.set(t, "x", dir)
		cut := fs.CrashClone(vfs.CrashCloneCfg{})
		must(t, s.Close())
		s, err = Open(dir, Options{FS: cut, Fatal: func(err error) { t.Error(err) }})
		must(t, err)
		s.want(t, "x", dir)
		must(t, s.Close())
	}
}
