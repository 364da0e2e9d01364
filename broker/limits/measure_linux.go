package limits

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// ResidentMemory returns the bytes of memory the process holds.
func ResidentMemory() (uint64, error) {
	data, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0, err
	}
	fields := bytes.Fields(data)
	if len(fields) < 2 {
		return 0, fmt.Errorf("unexpected content of /proc/self/statm: %q", data)
	}
	pages, err := strconv.ParseUint(string(fields[1]), 10, 64)
	return pages * uint64(os.Getpagesize()), err
}

// TotalMemory returns the memory of the machine, or of the process's control group and those around it, whichever is least. A program of 32 bits counts
// 2 GiB at most: it would run out of addresses before a share of more raised the alarm.
func TotalMemory() (uint64, error) {
	var info syscall.Sysinfo_t
	if err := syscall.Sysinfo(&info); err != nil {
		return 0, err
	}
	total := uint64(info.Totalram) * uint64(info.Unit) //nolint:unconvert // it has another type on other systems
	own, _ := os.ReadFile("/proc/self/cgroup")         // without it there are no control groups
	return groupLimit(string(own), min(total, math.MaxInt), os.ReadFile), nil
}

// groupLimit returns the least of a total and the limits of the control groups that /proc/self/cgroup names: lines such as 0::/a/b, or
// 4:memory:/a/b where each resource has groups of its own. A group has what those around it leave it. In a container that sees its own
// group as the outermost, the path that is named may not be there.
func groupLimit(own string, total uint64, read func(file string) ([]byte, error)) uint64 {
	for line := range strings.Lines(own + "\n0::/\n0:memory:/\n") {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		root, file := "/sys/fs/cgroup", "memory.max"
		if slices.Contains(strings.Split(parts[1], ","), "memory") {
			root, file = "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
		} else if parts[1] != "" {
			continue
		}
		for group := path.Join("/", parts[2]); ; group = path.Dir(group) {
			if data, err := read(path.Join(root, group, file)); err == nil {
				if limit, err := strconv.ParseUint(string(bytes.TrimSpace(data)), 10, 64); err == nil { // else it is max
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

// DiskSpace returns the bytes free for us on the disk that holds a directory, and its size.
func DiskSpace(dir string) (free, total uint64, err error) {
	var info syscall.Statfs_t
	if err := syscall.Statfs(dir, &info); err != nil {
		return 0, 0, err
	}
	free, total = space(&info)
	return free, total, nil
}

// space counts in blocks of Frsize, which are smaller than those of Bsize on some network file systems.
func space(info *syscall.Statfs_t) (free, total uint64) {
	block := uint64(cmp.Or(info.Frsize, info.Bsize))
	return info.Bavail * block, info.Blocks * block
}
