package main

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// fileLimit sets the maximum size of a node's files.
func (n *node) fileLimit(bytes uint64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	limit := unix.Rlimit{Cur: bytes, Max: unix.RLIM_INFINITY}
	if err := unix.Prlimit(n.cmd.Process.Pid, unix.RLIMIT_FSIZE, &limit, nil); err != nil {
		return fmt.Errorf("limiting the files of %s: %w", n.name, err)
	}
	return nil
}
