//go:build !linux

package store

// setDirect returns false: direct I/O is not used on this system.
func setDirect(uintptr, bool) bool { return false }
