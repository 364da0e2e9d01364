//go:build !linux

package store

import "os"

// identify returns the identity and size of the file at a path.
func identify(path string) (id fileID, size int64, err error) {
	if id.info, err = os.Stat(path); err != nil {
		return id, 0, err
	}
	return id, id.info.Size(), nil
}

// fileID distinguishes a file from any other that exists at the same time.
type fileID struct{ info os.FileInfo }

func (id fileID) is(other fileID) bool { return os.SameFile(id.info, other.info) }
