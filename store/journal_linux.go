package store

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// LacksJournal reports whether a directory is known to be on an ext4 or ext2 without a journal. There a power cut can destroy files that
// were synced. It sees through no other file system, such as an overlay, and needs /sys.
func LacksJournal(dir string) bool { return lacksJournal("/sys", dir) }

func lacksJournal(sys, dir string) bool {
	id, _, err := identify(dir)
	if err != nil {
		return false
	}
	device, err := os.Readlink(fmt.Sprintf("%s/dev/block/%d:%d", sys, unix.Major(id.device), unix.Minor(id.device)))
	if err != nil {
		return false
	}
	task, err := os.ReadFile(filepath.Join(sys, "fs/ext4", filepath.Base(device), "journal_task"))
	return err == nil && strings.TrimSpace(string(task)) == "<none>"
}
