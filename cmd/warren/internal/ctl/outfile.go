package ctl

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// writeFile has fill write a file, and calls it only if the file can be written. The file is there when it is whole and on the disk. A link,
// a pipe or a device is written to as it is: a new file would take its place.
func writeFile(name string, fill func(io.Writer) error) error {
	if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			return err
		}
		return fillAndClose(file, fill)
	}
	file, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".part-*")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if err := fillAndClose(file, fill); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), name); err != nil {
		return err
	}
	if dir, err := os.Open(filepath.Dir(name)); err == nil {
		_, _ = dir.Sync(), dir.Close() // for the new name; not every system syncs a directory
	}
	return nil
}

func fillAndClose(file *os.File, fill func(io.Writer) error) error {
	if err := fill(file); err != nil {
		return errors.Join(err, file.Close())
	}
	info, err := file.Stat()
	if err == nil && info.Mode().IsRegular() {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}
