//go:build !linux

package store

import "io"

// lockShared locks nothing: a read-only file system is taken to have no broker.
func lockShared(string) (io.Closer, error) { return io.NopCloser(nil), nil }
