package backup

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"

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
