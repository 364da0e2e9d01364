//go:build !linux

package limits

// OpenFiles returns zeros: open files are not counted on this system.
func OpenFiles() (files, sockets int) { return 0, 0 }

// OpenFilesMax returns 0: the limit on open files is unknown on this system.
func OpenFilesMax() uint64 { return 0 }
