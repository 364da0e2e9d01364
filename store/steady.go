package store

import "io"

// steadyBytes is how much Steady writes between two syncs.
const steadyBytes = 8 << 20

// Syncer is a file that can be synced.
type Syncer interface {
	io.Writer
	Sync() error
}

// Steady returns a writer for a large file that syncs it as it grows. Otherwise the system would write back gigabytes at once, and delay
// the syncs of a broker on the same disk. The caller must do the final sync.
func Steady(file Syncer) io.Writer { return &steady{file: file} }

type steady struct {
	file     Syncer
	unsynced int
}

func (s *steady) Write(p []byte) (int, error) {
	n, err := s.file.Write(p)
	if s.unsynced += n; err != nil || s.unsynced < steadyBytes {
		return n, err
	}
	s.unsynced = 0
	return n, s.file.Sync()
}
