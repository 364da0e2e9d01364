// Package budget owns how the process divides its memory, disk and files. It applies no backpressure: alarms belong to package limits.
//
//  1. Memory reads from the settings how many bytes the process aims to use.
//  2. LimitHeap and a Pacer keep Go's collector within them.
//  3. SizeStore and SizeLog give caches their shares; FitDisk and FitFiles make the store fit a small machine.
//  4. ReleaseProgram gives back the pages of the executable that only the start has needed; AvoidHugePages keeps freed pages free.
package budget

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cluster/raftlog"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
	"github.com/warrenmq/warren/store"
)

// The budget is how many bytes of memory the process aims to use. It is the limit of the alarm if the settings name one. Otherwise it is
// budgetShare of the total memory, and the alarm's limit is higher. Caches and buffers that serve only speed are sized by it, and the
// collector works harder as the heap approaches it.
const (
	budgetShare = 0.4
	// programBytes is the program itself, and other memory of the process outside the heap.
	programBytes = 24 << 20
	// heapShare of the rest is where the collector begins to work harder. It leaves a margin, since the collector may lag.
	heapShare = 0.75
	// heapLeast is the minimum heap limit.
	heapLeast = 64 << 20
	// tightBelow is the budget below which C's allocator must not keep freed memtables.
	tightBelow = 2 << 30
	// memTablesMost is how many memtables there may be: four, and one that is freed late.
	memTablesMost = 5
)

// Memory returns the bytes of memory that the settings allow; 0 is no limit.
func Memory(v *settings.Values) (uint64, error) {
	const absolute, relative = "vm_memory_high_watermark.absolute", "vm_memory_high_watermark.relative"
	if v.Said(absolute) || v.Said(relative) {
		memory, _, err := configure.Alarms(v)
		return memory, err
	}
	total, err := configure.TotalMemory(v)
	if err != nil {
		return 0, nil // no limit was configured
	}
	return uint64(budgetShare * float64(total)), nil
}

// heapLimit returns the heap limit for a budget. A budget too small for any broker is meant only to block publishers, and sets no limit.
func heapLimit(budget uint64) int64 {
	if budget < heapLeast || budget > math.MaxInt64/2 {
		return math.MaxInt64
	}
	return max(int64(heapShare*float64(int64(budget)-programBytes-offHeap(budget))), heapLeast)
}

// offHeap is how many bytes the store may hold that Go's collector does not know of.
func offHeap(budget uint64) int64 {
	if !storeOffHeap {
		return 0
	}
	var o store.Options
	SizeStore(budget, &o)
	return memTablesMost*int64(o.MemTableBytes) + o.CacheBytes
}

// LimitHeap keeps the heap within a budget, unless the variable GOMEMLIMIT is set.
func LimitHeap(budget uint64) {
	if budget > 0 && budget < tightBelow {
		returnMemTables()
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heapLimit(budget))
	}
}

// share returns budget/part, clamped to least and most.
func share(budget uint64, part, least, most int64) int64 {
	if budget == 0 || budget > math.MaxInt64 {
		return most
	}
	return min(max(int64(budget)/part, least), most)
}

// SizeStore gives the store its part of the budget.
func SizeStore(budget uint64, o *store.Options) {
	o.MemTableBytes = uint64(share(budget, 32, 2<<20, 32<<20))
	o.CacheBytes = share(budget, 32, 2<<20, 16<<20)
}

// otherFiles is how many files the broker opens in addition to data files: logs, directories, its own connections.
const otherFiles = 200

// FitFiles limits the store's open files to those that are reserved for it.
func FitFiles(kept int, o *store.Options) {
	if kept > 0 {
		o.Files = max(kept-otherFiles, kept/2)
	}
}

// SizeLog gives the log of groups its part of the budget.
func SizeLog(budget uint64, o *raftlog.Options) {
	o.CacheBytes = share(budget, 32, 2<<20, 16<<20)
	o.FlightBytes = share(budget, 64, 1<<20, 16<<20)
}

// In addition to the messages, a disk holds four write-ahead logs and flushed memtables. diskPart is how many memtables it must have space
// for: on a small disk they are smaller. reservedPart is how many must still fit when publishers are blocked: what they have sent is still
// to be written.
const (
	diskPart     = 64
	memTableMin  = 1 << 20
	reservedPart = 5
)

// FitDisk makes memtables fit the disk, and returns how many bytes of it must stay free for what publishers have sent.
func FitDisk(total uint64, o *store.Options) (reserve uint64) {
	if total > 0 {
		o.MemTableBytes = min(o.MemTableBytes, max(total/diskPart, memTableMin))
	}
	return reservedPart * o.MemTableBytes
}

// DiskSize returns the size of the disk that a directory is on, or will be on; 0 if unknown.
func DiskSize(dir string) uint64 {
	for {
		if _, total, err := limits.DiskSpace(dir); !errors.Is(err, os.ErrNotExist) {
			return total
		}
		above := filepath.Dir(dir)
		if above == dir {
			return 0
		}
		dir = above
	}
}
