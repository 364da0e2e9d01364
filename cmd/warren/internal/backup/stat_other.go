//go:build !unix

package backup

import "os"

// SameDisk assumes that all files are on one device.
func SameDisk(_, _ os.FileInfo) bool { return true }
