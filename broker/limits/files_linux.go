package limits

import (
	"os"
	"strconv"
	"syscall"
)

// OpenFiles counts the process's open files, and the sockets among them.
func OpenFiles() (files, sockets int) {
	dir, err := os.Open("/proc/self/fd")
	if err != nil {
		return 0, 0
	}
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if err != nil {
		return 0, 0
	}
	for _, name := range names {
		if fd, err := strconv.Atoi(name); err == nil && isSocket(fd) {
			sockets++
		}
	}
	return len(names), sockets
}

// isSocket uses fstat: reading the link in /proc takes several times as long.
func isSocket(fd int) bool {
	var stat syscall.Stat_t
	return syscall.Fstat(fd, &stat) == nil && stat.Mode&syscall.S_IFMT == syscall.S_IFSOCK
}

// OpenFilesMax is how many files the process may open.
func OpenFilesMax() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return limit.Cur
}
