package budget

import (
	"math"
	"os"
	"path/filepath"
	"testing"

	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/store"
)

// TestWhatABudgetMeans: what is said holds, for the heap and for what is kept for speed; what is not said is 40 % of the
// memory there is, and no limit is none.
func TestWhatABudgetMeans(t *testing.T) {
	for _, c := range []struct {
		file   string
		budget uint64
	}{
		{"vm_memory_high_watermark.absolute = 256MiB", 256 << 20},
		{"total_memory_available_override_value = 1000\nvm_memory_high_watermark.relative = 0.5", 500},
		{"total_memory_available_override_value = 1000", 400},
		{"vm_memory_high_watermark.relative = 0", 0},
	} {
		file := filepath.Join(t.TempDir(), "c.conf")
		if err := os.WriteFile(file, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		v, err := settings.Load(settings.Sources{Files: []string{file}})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Memory(v); err != nil || got != c.budget {
			t.Errorf("%s: %d, %v", c.file, got, err)
		}
	}
	if heapLimit(0) != math.MaxInt64 || heapLimit(math.MaxUint64) != math.MaxInt64 || heapLimit(1) != math.MaxInt64 || heapLimit(heapLeast) != heapLeast {
		t.Error("no limit, or hardly any")
	}
	for budget := uint64(128 << 20); budget <= 64<<30; budget *= 2 {
		var s store.Options
		var l raftlog.Options
		SizeStore(budget, &s)
		SizeLog(budget, &l)
		heap := heapLimit(budget)
		kept := int64(5*s.MemTableBytes) + s.CacheBytes + l.CacheBytes + 2*l.FlightBytes
		if heap >= int64(budget) || kept > heap/2 || s.MemTableBytes > 32<<20 {
			t.Errorf("of %d bytes the heap gets %d, and %d of these are for speed alone", budget, heap, kept)
		}
		const programPages = 44 << 20 // that are resident under load
		most := heap + programPages
		if storeOffHeap {
			most += int64(5*s.MemTableBytes) + s.CacheBytes
		}
		if budget >= 256<<20 && most > int64(budget) {
			t.Errorf("of %d bytes %d may be resident", budget, most)
		}
	}
}

// TestADiskKeepsRoomForWhatIsUnderWay: a small one gets small memtables, and a reserve that leaves most of it to messages.
func TestADiskKeepsRoomForWhatIsUnderWay(t *testing.T) {
	for total, memTable := range map[uint64]uint64{0: 32 << 20, 32 << 20: 1 << 20, 256 << 20: 4 << 20, 1 << 40: 32 << 20} {
		o := store.Options{MemTableBytes: 32 << 20}
		if reserve := FitDisk(total, &o); o.MemTableBytes != memTable || reserve != memTablesMost*memTable {
			t.Errorf("a disk of %d bytes: memtables of %d, a reserve of %d", total, o.MemTableBytes, reserve)
		}
	}
}
