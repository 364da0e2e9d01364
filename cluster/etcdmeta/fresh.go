package etcdmeta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// A first start that ends too soon leaves a directory without a log, or a log without entries. etcd takes the first for a member that is to begin
// a cluster, also if it was about to join one. With the second it knows of no member, not even itself, and waits for ever.

// Fresh reports whether the member has no data yet.
func (o *EmbedOptions) Fresh() bool {
	_, err := os.Stat(o.logDir())
	return errors.Is(err, os.ErrNotExist) || o.blank()
}

// checkReadable refuses data of which a part cannot be opened. etcd takes such a part for missing, and removes it to begin anew, or panics.
func (o *EmbedOptions) checkReadable() error {
	err := filepath.Walk(filepath.Dir(o.logDir()), func(path string, _ os.FileInfo, err error) error {
		if err != nil {
			return err
		}
		f, err := os.Open(path) //nolint:gosec // it is only opened
		if err != nil {
			return err
		}
		return f.Close()
	})
	if err == nil || errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("the data of the embedded etcd cannot be read: %w; look at the disk, and see that all files belong to the user that the broker runs as", err)
}

func (o *EmbedOptions) logDir() string { return filepath.Join(o.Dir, "member", "wal") }

// headRecords are those that etcd makes a log with, at once: a checksum, whose log it is, and an empty snapshot.
const headRecords = 3

// blank reports whether the member's log has nothing but its head: no vote was given, and no entry taken.
func (o *EmbedOptions) blank() bool {
	f, err := os.Open(filepath.Join(o.logDir(), "0000000000000000-0000000000000000.wal"))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // it was read
	for records := 0; records <= headRecords; records++ {
		var length uint64 // its top byte tells of the padding, up to a multiple of 8
		if err := binary.Read(f, binary.LittleEndian, &length); err != nil || length == 0 {
			return err == nil && records == headRecords
		}
		if _, err := f.Seek(int64(length<<8>>8+7)&^7, io.SeekCurrent); err != nil {
			return false
		}
	}
	return false
}
