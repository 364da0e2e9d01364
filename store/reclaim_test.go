package store

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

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
		s, pass := openInTime(t, vfs.NewMem())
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
