//go:build !linux

package store

// LacksJournal reports whether a directory is known to be on an ext4 or ext2 without a journal. Only Linux tells.
func LacksJournal(string) bool { return false }
