package store

import (
	"errors"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble names its newest manifest by a marker file, at each start and when a manifest has grown large. It creates the manifest and the
// new marker, removes the old marker, and syncs the directory once. That suffices on file systems that keep such changes in order. Others,
// such as ext4 without a journal, may keep any of them through a power failure, and the directory could not be opened again. So each step
// is on the disk before the next.

// markerPrefix is what Pebble's marker files begin with.
const markerPrefix = "marker."

func (d *disk) isMarker(name string) bool { return strings.HasPrefix(d.PathBase(name), markerPrefix) }

// createMarker syncs the empty file too: a sync of the directory may write only its name.
func (d *disk) createMarker(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(d.PathBase(name), markerPrefix+manifestMarker) {
		if err := syncDirIn(d, d.PathDir(name)); err != nil {
			return nil, err
		}
	}
	f, err := d.create(name, category)
	if err != nil {
		return nil, err
	}
	if err := f.Sync(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// beforeRemoval makes sure that a marker's successor is on the disk.
func (d *disk) beforeRemoval(name string) error {
	if !d.isMarker(name) {
		return nil
	}
	return syncDirIn(d, d.PathDir(name))
}
