// Package budget owns how the process divides its memory, disk and files. It holds nobody back: alarms are package limits'.
//
//  1. Memory reads from the settings how many bytes the process means to hold.
//  2. LimitHeap and a Pacer keep Go's collector within them.
//  3. SizeStore and SizeLog give caches their parts; FitDisk and FitFiles make the store fit a small machine.
package budget

import (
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

// The budget is how many bytes of memory the process means to hold. It is the limit of the alarm, if the settings name one,
// and budgetShare of the memory there is if they do not: then the alarm comes later. What the process keeps for speed alone
// is sized by it, and the collector works harder as the heap comes near it.
const (
	budgetShare = 0.4
	// programBytes is what the program itself takes, and others in the process that are not on the heap.
	programBytes = 24 << 20
	// heapShare of the rest is where the collector begins to work harder: it may come late.
	heapShare = 0.75
	// heapLeast is what the heap gets in any case.
	heapLeast = 64 << 20
	// tightBelow is the budget that has no room for memtables which C's allocator keeps for later.
	tightBelow = 2 << 30
	// memTablesMost is how many memtables there may be: four, and one that is given back late.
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
		return 0, nil // nobody asked for a limit
	}
	return uint64(budgetShare * float64(total)), nil
}

// heapLimit is how large a budget lets the heap become. One in which no broker could live is meant for publishers alone.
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

// LimitHeap keeps the heap within a budget, unless the variable GOMEMLIMIT says what to do.
func LimitHeap(budget uint64) {
	if budget > 0 && budget < tightBelow {
		returnMemTables()
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(heapLimit(budget))
	}
}

// share returns a part of the budget, least and most at the ends.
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

// otherFiles is how many files the broker opens beside those with data: logs, directories, its own connections.
const otherFiles = 200

// FitFiles has the store keep no more files open than are kept for it.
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

// A disk holds four logs and what memtables become beside the messages. diskPart is how many memtables it has to have room for: on a small
// one they are smaller. reserved is how many there must still be room for when publishers are held back: what they have sent is still to be
// written.
const (
	diskPart     = 64
	memTableMin  = 1 << 20
	reservedPart = 5
)

// FitDisk makes memtables fit the disk, and gives how many bytes of it must stay free for what publishers have sent.
func FitDisk(total uint64, o *store.Options) (reserve uint64) {
	if total > 0 {
		o.MemTableBytes = min(o.MemTableBytes, max(total/diskPart, memTableMin))
	}
	return reservedPart * o.MemTableBytes
}

// DiskSize is the size of the disk that a directory is on, or will be; 0 if nobody knows.
func DiskSize(dir string) uint64 {
	for {
		if _, total, err := limits.DiskSpace(dir); err == nil {
			return total
		}
		above := filepath.Dir(dir)
		if above == dir {
			return 0
		}
		dir = above
	}
}
