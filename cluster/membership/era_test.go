package membership

import (
	"testing"
	"time"

	"github.com/warrenmq/warren/store/format"
)

// TestErasRiseWhateverTheClockSays, and differ from the last and the first in what raft messages carry of them.
func TestErasRiseWhateverTheClockSays(t *testing.T) {
	for now, want := range map[int64]uint64{1000: 1000, 7: 8, -5: 8, 1 << 16: 1<<16 + 1, 1<<16 + 7: 1<<16 + 8} {
		at := time.Unix(now, 0)
		if got, old := nextEra(7, format.V3, at), nextEra(7, format.V2, at); got != want || old != 8 {
			t.Errorf("at %d: era %d, and %d in format 2", now, got, old)
		}
	}
}
