package datatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// careful passes the bytes of a backup on until the command is interrupted, or the disk they come to would have too little left.
type careful struct {
	ctx   context.Context //nolint:containedctx // of the command: readers and writers have none
	r     io.Reader
	w     io.Writer
	dir   string // on the disk that is watched
	leave uint64 // bytes that stay free there; 0: it is not watched
	since int    // bytes since it was looked at
}

// lookEvery is after how many bytes the disk is looked at.
const lookEvery = 16 << 20

// errNoRoom is returned, wrapped, before a disk is full.
var errNoRoom = errors.New("there is too little room")

// Read implements io.Reader.
func (c *careful) Read(b []byte) (int, error) {
	if err := c.goOn(len(b)); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

// Write implements io.Writer.
func (c *careful) Write(b []byte) (int, error) {
	if err := c.goOn(len(b)); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}

func (c *careful) goOn(bytes int) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	if c.since -= bytes; c.since > 0 || c.leave == 0 {
		return nil
	}
	c.since = lookEvery
	free, _, err := limits.DiskSpace(existing(c.dir))
	if err == nil && free < c.leave+lookEvery {
		return fmt.Errorf("%w on the disk of %s: %s are free, and %s have to stay so for brokers to go on", errNoRoom, c.dir, megabytes(int64(free)), megabytes(int64(c.leave)))
	}
	return nil
}

// existing returns the directory, or the nearest above it that is there.
func existing(dir string) string {
	for {
		if _, err := os.Stat(dir); err == nil || filepath.Dir(dir) == dir {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

// leaveFree tells how much a backup has to leave free where it is written: on the disk of the broker's own data, as much as keeps publishers from
// being blocked, and half as much again.
func leaveFree(values *settings.Values, file string) uint64 {
	data, err := os.Stat(values.Text("data_dir"))
	if err != nil || file == "-" {
		return 0
	}
	to, err := os.Stat(filepath.Dir(file))
	if err != nil || !backup.SameDisk(data, to) {
		return 0
	}
	_, disk, err := configure.Alarms(values)
	if err != nil {
		return 0
	}
	return disk + disk/2
}

// restoreLeaves is what a restore leaves free: with less, a broker takes no messages unless it is told otherwise.
const restoreLeaves = 50e6

// roomToRestore refuses to begin what cannot end. Size is that of the backup, 0 if it is not known.
func roomToRestore(size int64, dir string) error {
	free, _, err := limits.DiskSpace(existing(dir))
	if needs := uint64(size) + backup.RestoreBytes + restoreLeaves + lookEvery; size > 0 && err == nil && free < needs {
		return fmt.Errorf("%w on the disk of %s: %s are free, and it takes %s: nothing was restored", errNoRoom, dir, megabytes(int64(free)), megabytes(int64(needs)))
	}
	return nil
}

// untilInterrupted returns a context that ends with Ctrl-C, or when the process is told to end. The second time ends the process at once.
func untilInterrupted() (ctx context.Context, stop context.CancelFunc) {
	signals := slices.DeleteFunc([]os.Signal{syscall.SIGINT, syscall.SIGHUP}, signal.Ignored) // as with nohup
	ctx, stop = signal.NotifyContext(context.Background(), append(signals, syscall.SIGTERM)...)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}

// plainly says of a command that was interrupted just that, and what came of it.
func plainly(ctx context.Context, err error, outcome string) error {
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted: %s", outcome)
	}
	return err
}
