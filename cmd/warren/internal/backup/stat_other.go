//go:build !unix

package backup

import "os"

func ownerOf(os.FileInfo) (uid, gid int, known bool) { return 0, 0, false }

// SameDisk takes all files for being on one device.
func SameDisk(_, _ os.FileInfo) bool { return true }
