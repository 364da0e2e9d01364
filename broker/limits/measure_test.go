//go:build linux

package limits

import (
	"errors"
	"os"
	"syscall"
	"testing"
)

// TestTheLeastLimitOfTheControlGroupsCounts, wherever the process is among them.
func TestTheLeastLimitOfTheControlGroupsCounts(t *testing.T) {
	const machine = 1000
	for name, c := range map[string]struct {
		own   string
		files map[string]string
		want  uint64
	}{
		"none":                         {"", nil, machine},
		"a container's own":            {"0::/\n", map[string]string{"/sys/fs/cgroup/memory.max": "300\n"}, 300},
		"a service of systemd":         {"0::/system.slice/warren.service\n", map[string]string{"/sys/fs/cgroup/system.slice/warren.service/memory.max": "200\n"}, 200},
		"a slice around it":            {"0::/a.slice/b.service\n", map[string]string{"/sys/fs/cgroup/a.slice/memory.max": "100\n", "/sys/fs/cgroup/a.slice/b.service/memory.max": "max\n"}, 100},
		"the first version":            {"5:cpu:/x\n4:memory:/a/b\n0::/\n", map[string]string{"/sys/fs/cgroup/memory/a/b/memory.limit_in_bytes": "50\n", "/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n"}, 50},
		"a path that is not seen here": {"4:memory:/docker/abc\n", map[string]string{"/sys/fs/cgroup/memory/memory.limit_in_bytes": "70\n"}, 70},
		"where it is throttled":        {"0::/a\n", map[string]string{"/sys/fs/cgroup/a/memory.max": "300\n", "/sys/fs/cgroup/a/memory.high": "250\n"}, 250},
		"more than there is":           {"0::/\n", map[string]string{"/sys/fs/cgroup/memory.max": "2000\n"}, machine},
	} {
		got := groupLimit(c.own, machine, func(file string) ([]byte, error) {
			if text, ok := c.files[file]; ok {
				return []byte(text), nil
			}
			return nil, os.ErrNotExist
		})
		if got != c.want {
			t.Errorf("%s: %d, and not %d", name, got, c.want)
		}
	}
}

func TestDiskSpaceAsFileSystemsReportIt(t *testing.T) {
	for name, c := range map[string]struct {
		info        syscall.Statfs_t
		free, total uint64
		err         error
	}{
		"it reads more at a time than it counts in": {info: syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 10, Blocks: 100}, free: 10 * 4096, total: 100 * 4096},
		"it is full":     {info: syscall.Statfs_t{Bsize: 4096, Blocks: 100}, total: 100 * 4096},
		"it has no end":  {info: syscall.Statfs_t{Bsize: 4096, Bavail: 1 << 52, Blocks: 1<<64 - 1}, free: spaceMax, total: spaceMax},
		"it has no size": {info: syscall.Statfs_t{Bsize: 512}, err: errNoSize},
	} {
		if free, total, err := space(&c.info); free != c.free || total != c.total || !errors.Is(err, c.err) {
			t.Errorf("%s: %d of %d are free: %v", name, free, total, err)
		}
	}
}

// TestSocketsAreCountedAmongOpenFiles, and other files are not taken for them.
func TestSocketsAreCountedAmongOpenFiles(t *testing.T) {
	OpenFiles() // the runtime opens its own files when they are first needed
	filesBefore, socketsBefore := OpenFiles()
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(pair[0])
	defer syscall.Close(pair[1])
	file, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if files, sockets := OpenFiles(); files-filesBefore != 3 || sockets-socketsBefore != 2 {
		t.Errorf("%d files more, and %d sockets", files-filesBefore, sockets-socketsBefore)
	}
}
