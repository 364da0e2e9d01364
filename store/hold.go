package store

import (
	"sync"
	"time"
)

// Hold blocks all commits until end is called, or for the duration most. Committers wait as they would for a slow disk. Earlier commits can
// be read. end reports whether the hold lasted until then, so that nothing was committed meanwhile.
func (s *Store) Hold(most time.Duration) (end func() (held bool)) {
	s.mu.Lock()
	var once sync.Once
	release := func() (first bool) {
		once.Do(func() {
			first = true
			s.mu.Unlock()
		})
		return first
	}
	timer := time.AfterFunc(most, func() { release() })
	return func() bool {
		timer.Stop()
		return release()
	}
}
