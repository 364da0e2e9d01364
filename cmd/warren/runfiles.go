package main

import (
	"errors"
	"fmt"
	"os"
)

// writeRunFile writes a file that exists while the broker runs, such as the pid file, and returns the function that removes it. A device,
// such as /dev/null, is written to and stays.
func writeRunFile(setting, file, text string) (remove func() error, err error) {
	if isDevice(file) {
		remove, err = func() error { return nil }, os.WriteFile(file, []byte(text), 0)
	} else {
		remove, err = func() error { return removeIfThere(file) }, writeAtomic(file, text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s cannot be written: %w", setting, file, err)
	}
	return remove, nil
}

func isDevice(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// writeAtomic writes a file atomically, by renaming.
func writeAtomic(file, text string) error {
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() {
		return errors.New("it is no regular file: name another")
	}
	unfinished := fmt.Sprintf("%s.%d", file, os.Getpid())
	if err := os.WriteFile(unfinished, []byte(text), 0o644); err != nil { //nolint:gosec // it holds no secret
		return err
	}
	if err := os.Rename(unfinished, file); err != nil {
		return errors.Join(err, os.Remove(unfinished))
	}
	return nil
}

// removeIfThere removes a file, unless it is gone.
func removeIfThere(file string) error {
	if err := os.Remove(file); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
