package store

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestMemtablesGrowWithTheRate and with what is stored, and not with time alone.
func TestMemtablesGrowWithTheRate(t *testing.T) {
	const value, written = 256 << 10, 40 << 20
	for name, c := range map[string]struct {
		pause  time.Duration
		stored int64
		small  bool
	}{
		"5 MB a second":   {pause: 50 * time.Millisecond, small: true},
		"at once":         {},
		"a large backlog": {pause: 50 * time.Millisecond, stored: 100 << 30},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := openAt(t, vfs.NewMem())
			s.Reclaim(c.stored)
			most := int64(0)
			for i := range written / value {
				s.set(t, fmt.Sprint("x", i), strings.Repeat("z", value))
				synctest.Wait()
				most = max(most, s.disk.log.Load().end.Load())
				time.Sleep(c.pause)
			}
			if small := most < flushLeast+2*value; small != c.small {
				t.Errorf("%s: a memtable has held %d bytes", name, most)
			}
			must(t, s.Close())
		})
	}
}
