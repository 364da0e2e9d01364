package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/format"
	"github.com/warrenmq/warren/store/keys"
)

// taken is how many bytes of the disk the files in a directory take, also those that are only reserved.
func taken(dir string) (size int64) {
	files, _ := os.ReadDir(dir) // files come and go
	for _, f := range files {
		if info, err := f.Info(); err == nil {
			size += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
	}
	return size
}

// TestARestoreTakesNoMoreRoomThanItSays, at any moment.
func TestARestoreTakesNoMoreRoomThanItSays(t *testing.T) {
	file := appendBlock(nil, &block{kind: kindHead, data: []byte(`{"warren_backup": 1}`)})
	value, random := make([]byte, 512<<10), rand.NewChaCha8([32]byte{})
	for i := range byte(96) {
		_, _ = random.Read(value) // it never fails
		file = appendBlock(file, &block{kind: kindGroup, group: 1, data: appendPair(nil, append(keys.HardState(1), i), value)})
	}
	dir, most := t.TempDir(), int64(0)
	_, err := Restore(bytes.NewReader(file), dir, false, func(read int64, _, _ int) { most = max(most, taken(dir)-read) })
	if !errors.Is(err, ErrCutOff) { // it has no last block
		t.Fatal(err)
	}
	if most > RestoreBytes {
		t.Errorf("it took %d bytes beside those of the backup", most)
	}
}

// TestARestoredBrokerGoesOnFromItsBackup: in its format, and with later numbers. Groups take the batches of a session that they know for repeats.
func TestARestoredBrokerGoesOnFromItsBackup(t *testing.T) {
	revision := binary.LittleEndian.AppendUint64(nil, 77)
	file := appendBlock(nil, &block{kind: kindHead, data: []byte(`{"warren_backup": 1, "format": 2, "mark": 5000}`)})
	file = appendBlock(file, &block{kind: kindMeta, data: appendPair(nil, keys.Meta("of/a/cluster"), revision)})
	file = appendBlock(file, &block{kind: kindEnd, data: binary.LittleEndian.AppendUint64(nil, 2)})
	dir := t.TempDir()
	_, err := Restore(bytes.NewReader(file), dir, false, nothing)
	must(t, err)
	s, err := store.Open(dir, store.Options{ReadOnly: true})
	must(t, err)
	life, err := s.NextLife(1, 100)
	must(t, err)
	newest, _, err := s.Get(keys.MetaRevision)
	if must(t, err); s.Format() != format.V2 || life != 5100 || !bytes.Equal(newest, revision) {
		t.Errorf("format %d, life %d, revision %x", s.Format(), life, newest)
	}
	must(t, s.Close())
}

// TestOneOfTwoRestoresGetsADirectory: the other would fail later, and remove what the first has restored.
func TestOneOfTwoRestoresGetsADirectory(t *testing.T) {
	for range 200 {
		dir, results := t.TempDir(), make(chan error)
		for range 2 {
			go func() { _, err := prepare(dir); results <- err }()
		}
		if one, other := <-results, <-results; (one == nil) == (other == nil) {
			t.Fatalf("they are told: %v; %v", one, other)
		}
	}
}
