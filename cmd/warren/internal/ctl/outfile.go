package ctl

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
	"github.com/warrenmq/warren/store"
)

// writeFile calls fill to write a file, but only if the file can be written. The file appears under its name only when it is complete and
// synced. A symlink, a pipe or a device is written in place, because a new file would replace it. After a signal, writeFile does not wait
// for fill.
func writeFile(name string, mode os.FileMode, fill func(io.Writer) error) error {
	if name == "" { // probably an unset variable in a script
		return fail(exitUsage, "the name of the file is empty")
	}
	if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
		_, absent := os.Stat(name) // follows a symlink
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
		if err != nil {
			return err
		}
		if err := fillAndClose(file, fill); err != nil || absent == nil {
			return err
		}
		return store.SyncName(name)
	}
	interrupted, stop := interrupt.Context()
	defer stop()
	file, beside, err := createPart(name)
	if err != nil {
		return fmt.Errorf("%s cannot be written: %w", name, errors.Unwrap(err)) // without the temporary name
	}
	defer os.Remove(file.Name())
	_ = file.Chmod(mode) // not every file system has modes
	filled := make(chan error, 1)
	go func() { filled <- fillAndClose(file, fill) }()
	select {
	case <-interrupted.Done():
		return fail(exitUnavailable, "Interrupted: %s is not written", name)
	case err := <-filled:
		if err != nil {
			return err
		}
	}
	if beside {
		err = os.Rename(file.Name(), name)
	}
	if !beside || errors.Is(err, syscall.EBUSY) { // the file is mounted, as into a container
		return overwrite(name, file.Name())
	}
	if err != nil {
		return err
	}
	return store.SyncName(name)
}

// createPart creates the temporary file for name: beside it or, if only name itself can be written there, among the temporary files.
func createPart(name string) (file *os.File, beside bool, err error) {
	pattern := filepath.Base(name) + ".part-*"
	file, err = os.CreateTemp(filepath.Dir(name), pattern)
	if !errors.Is(err, os.ErrPermission) && !errors.Is(err, syscall.EROFS) {
		return file, true, err
	}
	target, unwritable := os.OpenFile(name, os.O_WRONLY, 0)
	if unwritable != nil {
		return nil, false, err
	}
	_ = target.Close() // nothing was written
	file, err = os.CreateTemp("", pattern)
	return file, false, err
}

// overwrite gives a file that cannot be replaced the content of another. If that fails half way, the other is kept.
func overwrite(name, from string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(name, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return err
	}
	err = fillAndClose(target, func(to io.Writer) error {
		_, err := io.Copy(to, source)
		return err
	})
	if kept := from + ".whole"; err != nil && os.Rename(from, kept) == nil {
		return fmt.Errorf("%s is incomplete: %w. The whole content is in %s", name, err, kept)
	}
	return err
}

// content returns a fill function that writes text.
func content(text []byte) func(io.Writer) error {
	return func(to io.Writer) error {
		_, err := to.Write(text)
		return err
	}
}

func fillAndClose(file *os.File, fill func(io.Writer) error) error {
	info, err := file.Stat()
	switch {
	case err != nil:
	case !info.Mode().IsRegular():
		err = fill(file)
	default:
		if err = fill(store.Steady(file)); err == nil {
			err = file.Sync()
		}
	}
	return errors.Join(err, file.Close())
}
