package datatools

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/warrenmq/warren/broker/limits"
	"github.com/warrenmq/warren/broker/settings"
	"github.com/warrenmq/warren/cmd/warren/internal/backup"
	"github.com/warrenmq/warren/cmd/warren/internal/configure"
)

// guardedIO passes the bytes of a backup through until the command is interrupted, or the target disk would have too little space left.
type guardedIO struct {
	ctx   context.Context //nolint:containedctx // of the command: readers and writers have none
	r     io.Reader
	w     io.Writer
	dir   string // on the disk that is watched
	leave uint64 // bytes that stay free there; 0: it is not watched
	since int    // bytes until the next check
}

// lookEvery is how many bytes pass between checks of the disk.
const lookEvery = 16 << 20

// errNoRoom is returned, wrapped, before a disk is full.
var errNoRoom = errors.New("there is too little room")

// Read implements io.Reader.
func (c *guardedIO) Read(b []byte) (int, error) {
	if err := c.goOn(len(b)); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

// Write implements io.Writer.
func (c *guardedIO) Write(b []byte) (int, error) {
	if err := c.goOn(len(b)); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}

func (c *guardedIO) goOn(bytes int) error {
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

// existing returns the directory, or its nearest ancestor that exists.
func existing(dir string) string {
	for {
		if _, err := os.Stat(dir); err == nil || filepath.Dir(dir) == dir {
			return dir
		}
		dir = filepath.Dir(dir)
	}
}

// LeaveFree returns how much space a backup must leave free where it is written: on the disk of the broker's own data, one and a half times
// the limit at which publishers are blocked. inForce is that of a running broker, which can be higher than its settings say; otherwise 0.
func LeaveFree(values *settings.Values, inForce uint64, file string) uint64 {
	data, err := os.Stat(values.Text("data_dir"))
	if err != nil || file == "-" {
		return 0
	}
	to, err := os.Stat(existing(filepath.Dir(file)))
	if err != nil || !backup.SameDisk(data, to) {
		return 0
	}
	if _, disk, err := configure.Alarms(values); err == nil {
		inForce = max(inForce, disk)
	}
	return inForce + inForce/2
}

// restoreLeaves is the space that a restore leaves free: with less, a broker by default accepts no messages.
const restoreLeaves = 50e6

// roomToRestore refuses a restore for which there is not enough space. size is that of the backup, 0 if it is not known.
func roomToRestore(size int64, dir string) error {
	free, _, err := limits.DiskSpace(existing(dir))
	if needs := uint64(size) + backup.RestoreBytes + restoreLeaves + lookEvery; size > 0 && err == nil && free < needs {
		return fmt.Errorf("%w on the disk of %s: %s are free, and it takes %s: nothing was restored", errNoRoom, dir, megabytes(int64(free)), megabytes(int64(needs)))
	}
	return nil
}

// orInterrupted replaces the error of an interrupted command with one that says just that, and the outcome.
func orInterrupted(ctx context.Context, err error, outcome string) error {
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted: %s", outcome)
	}
	return err
}
