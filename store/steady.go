package store

import "io"

// steadyBytes is how much Steady writes between two syncs.
const steadyBytes = 8 << 20

// Syncer is a file that can be synced.
type Syncer interface {
	io.Writer
	Sync() error
}

// Steady writes a large file, and syncs it as it grows. Else the system would write gigabytes of it at once, and a broker on the same disk would wait
// for its own syncs meanwhile. The end of the file is the caller's to sync.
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
