package limits

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// ResidentMemory returns the bytes of memory the process holds. Mapped files count only up to the size of the program: an embedded etcd
// maps all of its file, also the unused part, and the system takes those pages back only when it is short of memory.
func ResidentMemory() (uint64, error) {
	data, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, err
	}
	var virtual, resident, files uint64 // pages
	if _, err := fmt.Sscan(string(data), &virtual, &resident, &files); err != nil {
		return 0, fmt.Errorf("unexpected content of /proc/self/statm: %q", data)
	}
	page := uint64(os.Getpagesize())
	return (resident-files)*page + min(files*page, programBytes()), nil
}

// programBytes returns the size of the executable; no limit if it is unknown.
var programBytes = sync.OnceValue(func() uint64 {
	info, err := os.Stat("/proc/self/exe")
	if err != nil {
		return math.MaxUint64
	}
	return uint64(info.Size())
})

// TotalMemory returns the memory of the machine, or the lowest limit of the process's cgroup and its ancestors if that is less. A 32-bit
// program counts at most 2 GiB: with more, it would run out of address space before the alarm was raised.
func TotalMemory() (uint64, error) {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return 0, err
	}
	total := uint64(info.Totalram) * uint64(info.Unit) //nolint:unconvert // it has another type on other systems
	own, _ := os.ReadFile("/proc/self/cgroup")         // without the file there are no cgroups
	return groupLimit(string(own), min(total, math.MaxInt), os.ReadFile), nil
}

// groupLimit returns the minimum of total and the limits of the cgroups that /proc/self/cgroup names, in lines such as 0::/a/b (v2) or
// 4:memory:/a/b (v1). The limits of ancestors apply too. In a container that sees its own cgroup as the root, the named path may not exist.
func groupLimit(own string, total uint64, read func(file string) ([]byte, error)) uint64 {
	for line := range strings.Lines(own + "\n0::/\n0:memory:/\n") {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		root, files := "/sys/fs/cgroup", []string{"memory.max", "memory.high"} // beyond the second, the kernel all but stops the process
		if slices.Contains(strings.Split(parts[1], ","), "memory") {
			root, files = "/sys/fs/cgroup/memory", []string{"memory.limit_in_bytes"}
		} else if parts[1] != "" {
			continue
		}
		for group := path.Join("/", parts[2]); ; group = path.Dir(group) {
			for _, file := range files {
				data, _ := read(path.Join(root, group, file))
				if limit, err := strconv.ParseUint(string(bytes.TrimSpace(data)), 10, 64); err == nil { // otherwise it is "max", or there is no file
					total = min(total, limit)
				}
			}
			if group == "/" {
				break
			}
		}
	}
	return total
}

// DiskSpace returns the bytes available to the process on the disk that holds a directory, and the disk's size.
func DiskSpace(dir string) (free, total uint64, err error) {
	var info syscall.Statfs_t
	if err := syscall.Statfs(dir, &info); err != nil {
		return 0, 0, err
	}
	return space(&info)
}

// errNoSize is returned for a file system that reports no size, such as ramfs and some of FUSE. It is not full.
var errNoSize = errors.New("the file system does not tell its size")

// spaceMax caps what network file systems report as their size, up to 16 EiB. Sums, signed integers and JSON can hold it.
const spaceMax = 1 << 53

// space counts in blocks of Frsize, which are smaller than those of Bsize on some network file systems.
func space(info *syscall.Statfs_t) (free, total uint64, err error) {
	block := uint64(cmp.Or(info.Frsize, info.Bsize))
	if block == 0 || info.Blocks == 0 && info.Bavail == 0 {
		return 0, 0, errNoSize
	}
	most := spaceMax / block
	return min(info.Bavail, most) * block, min(info.Blocks, most) * block, nil
}
