package limits

import "golang.org/x/sys/unix"

// TotalMemory returns the memory of the machine.
func TotalMemory() (uint64, error) { return unix.SysctlUint64("hw.memsize") }

// DiskSpace returns the bytes available to the process on the disk that holds a directory, and the disk's size.
func DiskSpace(dir string) (free, total uint64, err error) {
	var info unix.Statfs_t
	err = unix.Statfs(dir, &info)
	return info.Bavail * uint64(info.Bsize), info.Blocks * uint64(info.Bsize), err
}
