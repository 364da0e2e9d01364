package store

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestMemtablesLeaveSomeOfTheCache, however large they grow, and the cache stays within its size.
func TestMemtablesLeaveSomeOfTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cache, values = 1 << 20, 500
		s, err := Open("data", Options{FS: vfs.NewMem(), CacheBytes: cache, MemTableBytes: 4 * cache})
		must(t, err)
		defer func() { must(t, s.Close()) }()
		for burst := range 4 {
			var pairs []string
			for i := range values {
				pairs = append(pairs, fmt.Sprintf("x%d-%04d", burst, i), longValue)
			}
			s.set(t, pairs...)
			must(t, s.DB.Flush())
			synctest.Wait()
			before := s.DB.Metrics().BlockCache.Misses
			s.want(t, pairs...)
			if c := s.DB.Metrics().BlockCache; c.Misses-before > 2*values || c.Size > cache {
				t.Errorf("burst %d: %d lookups have read %d blocks, and %d bytes are cached", burst, values, c.Misses-before, c.Size)
			}
		}
	})
}
