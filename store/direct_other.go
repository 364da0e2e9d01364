//go:build !linux

package store

// setDirect tells that there is no direct I/O here.
func setDirect(uintptr, bool) bool { return false }
