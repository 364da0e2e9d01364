//go:build unix

package owner

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// Set gives a directory and everything in it to a user.
func Set(dir string, uid, gid int) error {
	return change(dir, uid, gid, func(_ string, now int) bool { return now != uid })
}

// Is reports whether a file belongs to a user. It does not follow a link.
func Is(path string, uid int) bool {
	info, err := os.Lstat(path)
	return err == nil && int(info.Sys().(*syscall.Stat_t).Uid) == uid
}

// GiveBack gives the files that root has made in a directory to the directory's owner. It does nothing for other users than root.
func GiveBack(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	of := info.Sys().(*syscall.Stat_t)
	if of.Uid == 0 {
		return nil
	}
	return change(dir, int(of.Uid), int(of.Gid), func(path string, now int) bool { return now == 0 && !inLostAndFound(path) })
}

// change changes the owner of the files that wanted selects, without following links.
func change(dir string, uid, gid int, wanted func(path string, now int) bool) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // it was only read
	return fs.WalkDir(root.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = entry.Info()
		}
		if err == nil && wanted(path, int(info.Sys().(*syscall.Stat_t).Uid)) {
			err = root.Lchown(path, uid, gid)
		}
		if errors.Is(err, fs.ErrNotExist) { // a running broker removes files
			return nil
		}
		return err
	})
}

// inLostAndFound reports whether a path belongs to the file system's own directory.
func inLostAndFound(path string) bool { return strings.HasPrefix(path+"/", "lost+found/") }
