package store

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
)

// checkVersion reads the directory's format, and rejects one that this program does not know. An empty directory gets the format begins, by
// default the newest.
func (s *Store) checkVersion(dir string, begins format.Version) error {
	value, ok, err := s.Get(keys.FormatVersion)
	if err != nil {
		return err
	}
	if !ok {
		s.format.Store(uint32(cmp.Or(begins, format.Newest)))
		return s.checkEmpty(dir)
	}
	if len(value) != 4 {
		return fmt.Errorf("%w: %s: the format version is %x", ErrDamaged, dir, value)
	}
	version := format.Version(binary.LittleEndian.Uint32(value))
	if version > format.Newest {
		return fmt.Errorf("the data directory %s has format version %d, which a newer Warren has written: it takes %s; this one knows versions up to %d",
			dir, version, format.Needs(version), format.Newest)
	}
	if version == 0 {
		return fmt.Errorf("the data directory %s has format version 0, which this Warren no longer knows; an older one has to bring it up to date first", dir)
	}
	s.format.Store(uint32(max(version, format.V2))) // what format 1 has written needs no change
	return nil
}

// Format returns the directory's format. Everything written must be readable by all versions that know this format.
func (s *Store) Format() format.Version { return format.Version(s.format.Load()) }

// Raise upgrades the directory to a format. The change is on the disk when Raise returns, and versions that do not know the format reject
// the directory from then on.
func (s *Store) Raise(to format.Version) error {
	if to <= s.Format() {
		return nil
	}
	s.put(keys.FormatVersion, binary.LittleEndian.AppendUint32(nil, uint32(to)))
	s.format.Store(uint32(to))
	return nil
}

// put writes a value. It is on the disk when put returns.
func (s *Store) put(key, value []byte) {
	b := s.NewBatch()
	b.Set(key, value)
	s.CommitAndWait(b)
}
