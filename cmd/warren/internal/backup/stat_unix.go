//go:build unix

package backup

import (
	"os"
	"syscall"
)

// ownerOf returns the user and the group of a file.
func ownerOf(info os.FileInfo) (uid, gid int, known bool) {
	s := info.Sys().(*syscall.Stat_t)
	return int(s.Uid), int(s.Gid), true
}

// SameDisk reports whether two files are on one device.
func SameDisk(a, b os.FileInfo) bool {
	return a.Sys().(*syscall.Stat_t).Dev == b.Sys().(*syscall.Stat_t).Dev
}
