package store

import (
	"encoding/binary"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
)

// TestADirectoryIsRaisedForGood: what Raise has said is there after a crash, and a lower format changes nothing.
func TestADirectoryIsRaisedForGood(t *testing.T) {
	fs := vfs.NewCrashableMem()
	s := openAt(t, fs)
	if s.Format() != format.Newest {
		t.Errorf("an empty directory begins with format %d", s.Format())
	}
	s.put(keys.FormatVersion, binary.LittleEndian.AppendUint32(nil, uint32(format.V2)))
	must(t, s.Close())
	s = openAt(t, fs)
	if s.Format() != format.V2 {
		t.Fatalf("the directory is in format %d, it was in %d", s.Format(), format.V2)
	}
	must(t, s.Raise(format.Newest))
	must(t, s.Raise(format.V2))
	crashed := fs.CrashClone(vfs.CrashCloneCfg{})
	must(t, s.Close())
	s = openAt(t, crashed)
	if s.Format() != format.Newest {
		t.Errorf("after a crash the directory is in format %d", s.Format())
	}
	must(t, s.Close())
}

// TestTriedInTheLifeBefore: an upgrade counts as tried if this version served in the very life before this one.
func TestTriedInTheLifeBefore(t *testing.T) {
	s := openAt(t, vfs.NewMem())
	live := func(serves, want bool) {
		t.Helper()
		_, err := s.BeginLife(1, 100)
		must(t, err)
		if tried, err := s.Tried(); err != nil || tried != want {
			t.Errorf("tried: %v, %v; want %v", tried, err, want)
		}
		if serves {
			must(t, s.Served())
		}
	}
	live(true, false)
	live(false, true) // it ends before it serves, or another version begins a life
	live(true, false)
	live(true, true)
	must(t, s.Close())
}
