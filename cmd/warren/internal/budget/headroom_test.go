package budget

import (
	"runtime"
	"runtime/debug"
	"testing"
)

var garbage []byte

// TestTheCollectorPausesThoughLiveDataFillTheLimit, and the limit returns when they are gone.
func TestTheCollectorPausesThoughLiveDataFillTheLimit(t *testing.T) {
	const limit, piece = heapLeast, 64 << 10
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	live := make([]byte, 2*limit)
	runtime.GC()
	keepHeadroom(limit)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range limit / 16 / piece {
		garbage = make([]byte, piece)
	}
	if runtime.ReadMemStats(&after); after.NextGC < uint64(len(live)+len(live)/10) || after.NumGC > before.NumGC+1 {
		t.Errorf("%d collections; the next at %d bytes, of which %d are live", after.NumGC-before.NumGC, after.NextGC, len(live)+len(garbage))
	}
	runtime.KeepAlive(live)
	runtime.GC()
	if keepHeadroom(limit); debug.SetMemoryLimit(-1) != limit {
		t.Errorf("the limit stays at %d", debug.SetMemoryLimit(-1))
	}
}
