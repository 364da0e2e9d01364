package datatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/warrenmq/warren/broker/english"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/interrupt"
	"github.com/warrenmq/warren/store"
)

var (
	errBackupUsage  = errors.New("usage: warren backup [--data-dir DIR] FILE | verify FILE; FILE may be - for a pipe")
	errRestoreUsage = errors.New("usage: warren restore [--partly] FILE DIR; FILE may be - for a pipe")
)

// Backup writes a backup of a broker, or verifies one.
func Backup(args []string) error {
	if wantsHelp(args) {
		return settings.ErrHelp
	}
	if len(args) == 2 && args[0] == "verify" {
		if err := checkPaths(args); err != nil {
			return err
		}
		return verifyBackup(args[1])
	}
	values, file, err := settingsAndPath(args, errBackupUsage)
	if err != nil || file == "verify" {
		return cmp.Or(err, errBackupUsage)
	}
	ctx, stop := interrupt.Context()
	defer stop()
	if err := mayWrite(file); err != nil {
		return err
	}
	nodes, end, err := stores(ctx, values)
	if err == nil {
		err = errors.Join(writeBackup(ctx, nodes, file, leaveFree(ctx, values, file)), end())
	}
	return orInterrupted(ctx, err, "there is no backup")
}

func wantsHelp(args []string) bool {
	return slices.Contains(args, "--help") || slices.Contains(args, "-h")
}

// mayWrite refuses the name of an existing file. A pipe ("-") is always accepted.
func mayWrite(file string) error {
	if file == "-" {
		return nil
	}
	info, err := os.Lstat(file)
	switch {
	case err == nil && info.IsDir():
		return fmt.Errorf("%s is a directory: name a file in it that is not there yet", file)
	case err == nil:
		return fmt.Errorf("%s is there already: name another file, or remove it first", file)
	case !errors.Is(err, os.ErrNotExist):
		return err
	}
	return nil
}

// writeBackup writes to a temporary file, and renames it when it is complete. leave bytes stay free on its disk.
func writeBackup(ctx context.Context, nodes []backup.Node, file string, leave uint64) error {
	began, shown := time.Now(), newProgress(0)
	if file == "-" {
		signal.Ignore(syscall.SIGPIPE) // the reader may exit, and the nodes must still be told
		r, err := backup.Gather(nodes, &guardedIO{ctx: ctx, w: os.Stdout}, shown.tell)
		shown.end()
		return errors.Join(err, incomplete(&r))
	}
	to, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".*.partial")
	if err != nil {
		return fmt.Errorf("%s cannot be written: %w", file, errors.Unwrap(err)) // without the temporary name
	}
	r, err := backup.Gather(nodes, &guardedIO{ctx: ctx, w: store.Steady(to), dir: filepath.Dir(file), leave: leave}, shown.tell)
	shown.end()
	if err == nil {
		err = to.Sync()
	}
	if err = errors.Join(err, to.Close()); err == nil {
		err = giveName(to.Name(), file)
	}
	if err != nil {
		_ = os.Remove(to.Name()) // if it stays, its name marks it as partial
		return fmt.Errorf("there is no backup: %w", err)
	}
	if err := store.SyncName(file); err != nil {
		return err
	}
	fmt.Printf("%s: %s, written in %.1f s\n", file, describeBackup(&r), time.Since(began).Seconds())
	return incomplete(&r)
}

// giveName renames a file, unless the target exists by now.
func giveName(from, to string) error {
	if os.Link(from, to) == nil {
		_ = os.Remove(from) // the backup is there either way
		return nil
	}
	if err := mayWrite(to); err != nil {
		return err
	}
	return os.Rename(from, to) // the file system has no hard links
}

func describeBackup(r *backup.Result) string {
	return fmt.Sprintf("a backup of %s, %s from %s", english.Count(len(r.Nodes), "node"), megabytes(r.Bytes), r.Made.Format(time.RFC3339))
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

// incomplete prints what is missing from a backup, and returns an error if anything is.
func incomplete(r *backup.Result) error {
	for _, text := range r.Missing {
		fmt.Fprintln(os.Stderr, strings.ReplaceAll(text, "\n", "; "))
	}
	if len(r.Missing) == 0 {
		return nil
	}
	return fmt.Errorf("%s could not be read, and all else is there", english.Count(len(r.Missing), "part"))
}

// input opens a file, or standard input for "-", whose reads fail once ctx ends. size is 0 if it is not known.
func input(ctx context.Context, file string) (from io.ReadCloser, size int64, err error) {
	if file == "-" {
		r, w := io.Pipe()
		go func() {
			_, err := io.Copy(w, os.Stdin)
			_ = w.CloseWithError(err) // which never fails
		}()
		context.AfterFunc(ctx, func() { _ = r.CloseWithError(ctx.Err()) })
		return r, 0, nil
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, 0, err
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	return f, size, nil
}

// inputName is what messages call the file that input opens.
func inputName(file string) string {
	if file == "-" {
		return "standard input"
	}
	return file
}

func verifyBackup(file string) error {
	from, size, err := input(context.Background(), file)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	shown := newProgress(size)
	r, err := backup.Verify(from, shown.tell)
	shown.end()
	file = inputName(file)
	if err != nil {
		return errors.Join(fmt.Errorf("%s: %w", file, err), incomplete(&r))
	}
	if err := incomplete(&r); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	fmt.Printf("%s is whole: %s\n", file, describeBackup(&r))
	return nil
}

// Restore makes a data directory from a backup.
func Restore(args []string) error {
	if wantsHelp(args) {
		return settings.ErrHelp
	}
	partly := slices.Contains(args, "--partly")
	args = slices.DeleteFunc(slices.Clone(args), func(a string) bool { return a == "--partly" })
	if len(args) != 2 || strings.HasPrefix(args[0], "--") {
		return errRestoreUsage
	}
	if err := checkPaths(args); err != nil {
		return err
	}
	file, dir := args[0], args[1]
	ctx, stop := interrupt.Context()
	defer stop()
	from, size, err := input(ctx, file)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }()
	if err := roomToRestore(size, dir); err != nil {
		return err
	}
	began, shown := time.Now(), newProgress(size)
	r, err := backup.Restore(&guardedIO{ctx: ctx, r: from, dir: dir, leave: restoreLeaves}, dir, partly, shown.tell)
	shown.end()
	if err != nil {
		return orInterrupted(ctx, fmt.Errorf("nothing was restored: %s: %w", inputName(file), err), "nothing was restored")
	}
	fmt.Printf("%s: restored in %.1f s from %s\nStart it with: warren serve --data-dir %s\n", dir, time.Since(began).Seconds(), describeBackup(&r), dir)
	return incomplete(&r)
}
