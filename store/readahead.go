package store

import (
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble turns the kernel's read-ahead off, and has its own only for adjacent blocks within one scan. A backlog is read by many short scans,
// which skip the messages of other queues. Each block would be a request to the disk, so the store reads ahead by itself.
const (
	// aheadGap is how far a read may begin behind the last one, and still continue it: a disk reads about that much in the time of a request.
	aheadGap = 128 << 10
	// aheadAfter is how many reads must have continued each other. Fewer may be those of a single lookup.
	aheadAfter = 3
	// aheadStep is the size of a request. The kernel shortens longer ones.
	aheadStep = 128 << 10
	// aheadMost bounds how much is requested ahead of the reader. Up to there, it is as much as the reader has covered.
	aheadMost = 2 << 20
	// aheadReaders is how many readers of one file are told apart.
	aheadReaders = 8
)

// aheadFile is a table or a blob file that is brought into the page cache ahead of readers that move forward.
type aheadFile struct {
	vfs.File

	mu        sync.Mutex
	sequences [aheadReaders]sequence // the most recently used first; guarded by mu
}

// sequence is reads that have continued each other.
type sequence struct {
	reads     int
	from, to  int64 // what these have covered
	requested int64 // up to here
}

// ReadAt implements io.ReaderAt.
func (f *aheadFile) ReadAt(p []byte, at int64) (int, error) {
	for from, to := f.note(at, at+int64(len(p))); from < to; from += aheadStep {
		_ = f.Prefetch(from, aheadStep) // only a hint: a read reports the same error
	}
	return f.File.ReadAt(p, at)
}

// note records a read, and returns what is to be requested. A read that continues no sequence replaces the least recently used.
func (f *aheadFile) note(at, end int64) (from, to int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.IndexFunc(f.sequences[:], func(s sequence) bool { return s.to <= at && at <= s.to+aheadGap })
	if i < 0 {
		i = len(f.sequences) - 1
		f.sequences[i] = sequence{from: at}
	}
	used := f.sequences[i]
	copy(f.sequences[1:], f.sequences[:i])
	f.sequences[0] = used
	return f.sequences[0].extend(at, end)
}

// extend adds a read, and returns what is to be requested, in whole steps.
func (s *sequence) extend(at, end int64) (from, to int64) {
	s.reads, s.to = s.reads+1, end
	if s.reads < aheadAfter {
		return 0, 0
	}
	from, to = max(s.requested, at), end+min(max(end-s.from, aheadStep), aheadMost)
	s.requested = from + max(to-from+aheadStep-1, 0)/aheadStep*aheadStep
	return from, s.requested
}
