package store

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestAMissingJournal is reported only if the kernel says so of the directory's own device.
func TestAMissingJournal(t *testing.T) {
	dir := t.TempDir()
	id, _, err := identify(dir)
	must(t, err)
	own := fmt.Sprintf("%d:%d", unix.Major(id.device), unix.Minor(id.device))
	for _, c := range []struct {
		name, number, ext4, task string
		lacks                    bool
	}{
		{"no journal", own, "sda1", "<none>\n", true},
		{"a journal", own, "sda1", "312\n", false},
		{"a journal, seen from a container", own, "sda1", "0\n", false},
		{"another file system", own, "sda2", "<none>\n", false},
		{"no block device", own + "0", "sda1", "<none>\n", false},
	} {
		sys := t.TempDir()
		must(t, os.MkdirAll(filepath.Join(sys, "dev/block"), 0o700))
		must(t, os.Symlink("../../devices/pci0000:00/block/sda/sda1", filepath.Join(sys, "dev/block", c.number)))
		must(t, os.MkdirAll(filepath.Join(sys, "fs/ext4", c.ext4), 0o700))
		must(t, os.WriteFile(filepath.Join(sys, "fs/ext4", c.ext4, "journal_task"), []byte(c.task), 0o600))
		if got := lacksJournal(sys, dir); got != c.lacks {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
