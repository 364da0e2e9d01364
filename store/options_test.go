package store

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
)

// TestTheManifestDoesNotGrowWithUptime, since a start holds all of it in memory.
func TestTheManifestDoesNotGrowWithUptime(t *testing.T) {
	const memTable = 256 << 10
	fs := vfs.NewCrashableMem()
	s, err := Open("data", Options{FS: fs, MemTableBytes: memTable})
	must(t, err)
	defer func() { must(t, s.Close()) }()
	key := strings.Repeat("x", 500) // the manifest has each table's first and last key
	for i := range 100 {
		s.set(t, key, fmt.Sprint(longValue, i))
		must(t, s.DB.Flush())
	}
	crashed := fs.CrashClone(vfs.CrashCloneCfg{})
	name, err := atomicfs.ReadMarker(crashed, "data", manifestMarker)
	must(t, err)
	info, err := crashed.Stat("data/" + name)
	must(t, err)
	if info.Size() > memTable/10 {
		t.Errorf("%s has %d bytes, for one value", name, info.Size())
	}
	again := openAt(t, crashed)
	again.want(t, key, fmt.Sprint(longValue, 99))
	must(t, again.Close())
}

// TestFilesInUseStayOpenWithManyCores, as long as they are well within the limit.
func TestFilesInUseStayOpenWithManyCores(t *testing.T) {
	const files, used = 141, 80 // with 1,024 descriptors
	cores := runtime.GOMAXPROCS(192)
	s, err := Open("data", Options{FS: vfs.NewMem(), Files: files, MemTableBytes: 256 << 10})
	runtime.GOMAXPROCS(cores)
	must(t, err)
	defer func() { must(t, s.Close()) }()
	var pairs []string
	for i := range used {
		pairs = append(pairs, fmt.Sprint("x", i), longValue)
		s.set(t, "x", "first", pairs[2*i], longValue, "y", "last") // tables that overlap are merged; their blob files stay
		must(t, s.DB.Flush())
	}
	before := s.DB.Metrics().FileCache.Misses
	for range 50 {
		s.want(t, pairs...)
	}
	if opened := s.DB.Metrics().FileCache.Misses - before; opened > files {
		t.Errorf("%d files were opened %d times", used, opened)
	}
}
