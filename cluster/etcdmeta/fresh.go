package etcdmeta

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// An interrupted first start leaves a directory without a log, or a log without entries. In the first case etcd bootstraps a new cluster,
// even if the member was about to join one. In the second it knows of no member, not even itself, and waits for ever.

// Fresh reports whether the member has no data yet.
func (o *EmbedOptions) Fresh() bool {
	_, err := os.Stat(o.logDir())
	return errors.Is(err, os.ErrNotExist) || o.blank()
}

// checkReadable fails if a file of the data cannot be opened. etcd would treat it as missing, and either remove it and start from scratch, or panic.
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

// headRecords is the number of records with which etcd creates a log: a checksum, the member's identity, and an empty snapshot.
const headRecords = 3

// blank reports whether the member's log has only its head records: no vote and no entry.
func (o *EmbedOptions) blank() bool {
	f, err := os.Open(filepath.Join(o.logDir(), "0000000000000000-0000000000000000.wal"))
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // read only
	for records := 0; records <= headRecords; records++ {
		var length uint64 // the top byte encodes the padding to a multiple of 8
		if err := binary.Read(f, binary.LittleEndian, &length); err != nil || length == 0 {
			return err == nil && records == headRecords
		}
		if _, err := f.Seek(int64(length<<8>>8+7)&^7, io.SeekCurrent); err != nil {
			return false
		}
	}
	return false
}
