package main

import (
	"os"
	"path/filepath"
	"sync"
	"time"
)

// diskProbe measures the syncs of its own file, on the disk that all nodes share. While that disk stalls, no broker could confirm anything.
type diskProbe struct {
	mu      sync.Mutex // guards what follows
	longest time.Duration
	began   time.Time // of the sync in progress; zero: none
}

// run syncs until over is closed.
func (p *diskProbe) run(dir string, over <-chan struct{}) error {
	file, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return err
	}
	defer file.Close()
	for err == nil {
		select {
		case <-over:
			return nil
		case <-time.After(pauseTime):
		}
		p.note(time.Now())
		if _, err = file.WriteString("."); err == nil {
			err = file.Sync()
		}
		p.note(time.Time{})
	}
	return err
}

func (p *diskProbe) note(began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest, p.began = p.soFar(), began
}

func (p *diskProbe) soFar() time.Duration {
	if p.began.IsZero() {
		return p.longest
	}
	return max(p.longest, time.Since(p.began))
}

// take returns the longest sync since the last call.
func (p *diskProbe) take() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest := p.soFar()
	p.longest = 0
	return longest
}
