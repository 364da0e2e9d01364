package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/keys"
)

// realFiles changes to an empty directory. It is for tests that write many megabytes: a file in memory grows byte by byte.
func realFiles(t *testing.T) vfs.FS {
	t.Chdir(t.TempDir())
	return vfs.Default
}

// openInTime opens a directory whose clock stands still until pass is called.
func openInTime(t *testing.T, fs vfs.FS) (s *Store, pass func(time.Duration)) {
	t.Helper()
	var ns atomic.Int64
	s, err := Open("data", Options{FS: fs, Fatal: func(err error) { t.Error(err) }, now: func() time.Time { return time.Unix(0, ns.Load()) }})
	must(t, err)
	return s, func(d time.Duration) { ns.Add(int64(d)) }
}

// TestMemtablesGrowWithTheRate and with what is stored, and not with time alone.
func TestMemtablesGrowWithTheRate(t *testing.T) {
	const value, written = 256 << 10, 24 << 20
	for name, c := range map[string]struct {
		pause  time.Duration
		stored int64
		small  bool
	}{
		"5 MB a second":   {pause: 50 * time.Millisecond, small: true},
		"at once":         {},
		"a large backlog": {pause: 50 * time.Millisecond, stored: 100 << 30},
	} {
		s, pass := openInTime(t, realFiles(t))
		s.Reclaim(c.stored)
		most := int64(0)
		for i := range written / value {
			pass(c.pause)
			s.set(t, fmt.Sprint("x", i), strings.Repeat("z", value))
			log := s.disk.log.Load()
			if most = max(most, log.end.Load()); c.small && log.end.Load() >= flushLeast {
				until(t, name+": the memtable is flushed", func() bool { return s.disk.log.Load() != log })
			}
		}
		if small := most < flushLeast+2*value; small != c.small {
			t.Errorf("%s: a memtable has held %d bytes", name, most)
		}
		must(t, s.Close())
	}
}

// TestAFlushWaitsForWhatPassesThrough, so that little is written twice, but not for a backlog.
func TestAFlushWaitsForWhatPassesThrough(t *testing.T) {
	for _, c := range []struct {
		written, stored int64
		age             time.Duration
		due             bool
	}{
		{8 << 20, 1 << 20, flushTime, true},
		{8 << 20, 4 << 20, flushTime, false},
		{24 << 20, 4 << 20, flushTime, true},
		{8 << 20, 100 << 20, flushLate, true},
	} {
		if flushDue(c.written, c.stored, c.age) != c.due {
			t.Errorf("wrong for %+v", c)
		}
	}
}

// fill writes so many bytes that cannot be compressed among the keys of groups.
func (s *Store) fill(t *testing.T, bytes int) {
	t.Helper()
	value, random := make([]byte, 1<<20), rand.NewChaCha8([32]byte{})
	from, _ := keys.Groups()
	for i := range bytes / len(value) {
		_, _ = random.Read(value) // it never fails
		s.set(t, fmt.Sprint(string(from), i), string(value))
	}
}

// empty removes what fill wrote.
func (s *Store) empty(t *testing.T) {
	t.Helper()
	from, to := keys.Groups()
	must(t, s.DB.DeleteRange(from, to, nil))
}

func TestSpaceIsCountedAndGivenBackAfterARestart(t *testing.T) {
	const stored = 2 * reclaimLeast
	fs := realFiles(t)
	s := openAt(t, fs)
	s.fill(t, stored)
	must(t, s.Close())
	s = openAt(t, fs)
	defer func() { must(t, s.Close()) }()
	if got := s.Usage().DiskBytes; got < stored || got > 2*stored {
		t.Errorf("%d bytes are stored, and the directory is said to take %d", stored, got)
	}
	s.empty(t)
	must(t, s.compactIfDue())
	if left := s.DB.Metrics().BlobFiles.LiveSize; left > 0 {
		t.Errorf("%d bytes of removed values are still needed", left)
	}
	until(t, "the directory is small again", func() bool { return s.Usage().DiskBytes < stored/2 })
}

// Logs that are kept for reuse take space that no compaction frees.
func TestSpareLogsCauseNoFlush(t *testing.T) {
	s, _ := openInTime(t, realFiles(t))
	defer func() { must(t, s.Close()) }()
	from, to := keys.Groups()
	until(t, "there are large spare logs", func() bool {
		s.fill(t, 2*defaultMemTable)
		s.empty(t)
		must(t, s.DB.Compact(t.Context(), from, to, false))
		return s.DB.Metrics().WAL.ObsoletePhysicalSize > reclaimLeast
	})
	s.fill(t, 1<<20)
	before := s.DB.Metrics().Flush.Count
	must(t, s.compactIfDue())
	if s.DB.Metrics().Flush.Count != before {
		t.Error("a memtable was flushed, with nothing to be freed")
	}
}

// TestLittleSpaceIsGivenBackWhenAskedFor, also if it was removed before a restart.
func TestLittleSpaceIsGivenBackWhenAskedFor(t *testing.T) {
	fs := realFiles(t)
	s := openAt(t, fs)
	s.fill(t, reclaimLeast/4)
	must(t, s.DB.Flush())
	s.empty(t)
	must(t, s.Close())
	s = openAt(t, fs)
	defer func() { must(t, s.Close()) }()
	s.FreeSpace()
	until(t, "removed values are not kept", func() bool { return s.DB.Metrics().BlobFiles.LiveSize == 0 })
}
