//go:build unix

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestWhatRootWritesIsTheBrokersToRead: commands are run with sudo, or with docker exec, and the broker has a user of its own.
func TestWhatRootWritesIsTheBrokersToRead(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const user = 12345
	dir := t.TempDir()
	data, file := filepath.Join(dir, "data"), filepath.Join(dir, "backup")
	run(t, dir, "--data-dir", "first", "--metrics-listen", "").stop()
	command(t, "backup", "--data-dir", filepath.Join(dir, "first"), file)
	must(t, os.Mkdir(data, 0o700))
	must(t, os.Chown(data, user, user))
	for _, args := range [][]string{
		{"restore", file, data},
		{"cluster", "init", "--data-dir", data, "--cluster-listen", "127.0.0.1:25672"},
		{"cluster", "token", "--data-dir", data},
	} {
		command(t, args...)
		must(t, filepath.Walk(data, func(path string, info fs.FileInfo, err error) error {
			if err == nil && info.Sys().(*syscall.Stat_t).Uid != user {
				t.Errorf("after %q, %s is root's", args[:2], path)
			}
			return err
		}))
	}
}
