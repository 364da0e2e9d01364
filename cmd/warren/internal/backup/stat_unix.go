//go:build unix

package backup

import (
	"os"
	"syscall"
)

// SameDisk reports whether two files are on one device.
func SameDisk(a, b os.FileInfo) bool {
	return a.Sys().(*syscall.Stat_t).Dev == b.Sys().(*syscall.Stat_t).Dev
}
