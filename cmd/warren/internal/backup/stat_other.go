//go:build !unix

package backup

import "os"

func ownerOf(os.FileInfo) (uid, gid int, known bool) { return 0, 0, false }

// SameDisk assumes that all files are on one device.
func SameDisk(_, _ os.FileInfo) bool { return true }
