package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// drive is a file system that can lose power. Its image is stored on a second file system, whose page cache acts as the drive's write
// cache. So data written with direct I/O is lost too, unless it was synced.
type drive struct {
	cache, fs mount
	checked   bool // it has no journal, so fsck runs after a power cut
}

// mount is a file system in an image.
type mount struct{ image, dir, options string }

// driveBytes is the size of a drive. Its image takes only what has been written.
const driveBytes = 8 << 30

// noJournal is the kind of an ext4 without a journal. It may keep any of the directory entries and inodes that were not synced.
const noJournal = "ext4-nojournal"

// newDrive mounts a new drive at dir. kind is a file system type or noJournal, optionally with mount options: "ext4,data=writeback".
func newDrive(dir, kind string) (*drive, error) {
	fs, options, _ := strings.Cut(kind, ",")
	d := &drive{cache: mount{image: dir + ".img", dir: dir + ".cache"}, checked: fs == noJournal}
	d.fs = mount{filepath.Join(d.cache.dir, "image"), dir, options}
	if err := d.cache.create("ext4", driveBytes+driveBytes/8); err != nil {
		return nil, err
	}
	if d.checked {
		return d, d.fs.create("ext4", driveBytes, "-O", "^has_journal")
	}
	return d, d.fs.create(fs, driveBytes)
}

// cut discards all unsynced data, and fails every later write.
func (d *drive) cut() error {
	const shutDown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH
	dir, err := os.Open(d.cache.dir)
	if err != nil {
		return err
	}
	defer dir.Close()
	return os.NewSyscallError("shutting down "+d.cache.dir, unix.IoctlSetPointerInt(int(dir.Fd()), shutDown, withoutFlush))
}

// restore remounts a drive that was cut. It must not be in use.
func (d *drive) restore() error {
	if err := d.unmount(); err != nil {
		return err
	}
	if err := d.cache.mount(); err != nil {
		return err
	}
	if err := d.check(); err != nil {
		return err
	}
	return d.fs.mount()
}

// check repairs a file system without a journal, as a machine does when it starts. What fsck says is appended to a file beside the drive.
func (d *drive) check() error {
	const repaired = 1 // exit code
	if !d.checked {
		return nil
	}
	log, err := os.OpenFile(d.fs.dir+".fsck", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	fmt.Fprintln(log, time.Now().Format(time.StampMilli))
	fsck := exec.Command("e2fsck", "-fy", d.fs.image) //nolint:gosec // for the drives of this program
	fsck.Stdout, fsck.Stderr = log, log
	err = fsck.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); err == nil || ok && exit.ExitCode() == repaired {
		return nil
	}
	return fmt.Errorf("e2fsck: %w: see %s", err, log.Name())
}

func (d *drive) unmount() error { return errors.Join(d.fs.unmount(), d.cache.unmount()) }

func (m mount) create(fs string, bytes int64, flags ...string) error {
	if err := errors.Join(os.Mkdir(m.dir, 0o700), os.WriteFile(m.image, nil, 0o600), os.Truncate(m.image, bytes)); err != nil {
		return err
	}
	if err := system("mkfs."+fs, append(flags, "-q", m.image)...); err != nil {
		return err
	}
	return m.mount()
}

func (m mount) mount() error { return system("mount", "-o", "loop,"+m.options, m.image, m.dir) }

// unmount retries while the mount is busy: the loop device above releases its image a moment after its own file system is unmounted.
func (m mount) unmount() error {
	for late := time.Now().Add(readyTime); ; time.Sleep(10 * time.Millisecond) {
		if err := unix.Unmount(m.dir, 0); !errors.Is(err, unix.EBUSY) || time.Now().After(late) {
			return os.NewSyscallError("unmounting "+m.dir, err)
		}
	}
}

func system(name string, args ...string) error {
	if said, err := exec.Command(name, args...).CombinedOutput(); err != nil { //nolint:gosec // for the drives of this program
		return fmt.Errorf("%s %v: %w: %s", name, args, err, said)
	}
	return nil
}

// apart is the environment variable that marks the process in its own mount namespace.
const apart = "HISTORY_APART"

// runApart reruns the program in its own mount namespace, so that its drives always disappear with it. It returns the exit code.
func runApart() (int, error) {
	again := exec.Command("/proc/self/exe", os.Args[1:]...) //nolint:gosec // this program
	again.Env, again.Stdout, again.Stderr = append(os.Environ(), apart+"=1"), os.Stdout, os.Stderr
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	if err := again.Run(); again.ProcessState == nil {
		return 0, fmt.Errorf("-drives needs root, to mount them: %w", err)
	}
	return again.ProcessState.ExitCode(), nil
}
