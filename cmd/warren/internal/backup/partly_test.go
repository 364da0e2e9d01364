package backup

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/keys"
)

// TestEntriesOutliveTheFirstBlockOfTheirGroup, also if the head of the snapshot in it named a later generation.
func TestEntriesOutliveTheFirstBlockOfTheirGroup(t *testing.T) {
	for _, generation := range []uint64{0, 3} {
		file := appendBlock(nil, &block{kind: kindHead, data: []byte(`{"warren_backup": 1, "groups": [1]}`)})
		file = appendBlock(file, &block{kind: kindGroup, group: 1, data: appendPair(nil, keys.SnapshotHead(1), []byte("head"))})
		file[len(file)-1]++
		entry := append([]byte{byte(entries.Normal), 1, 0, 0, 0, 0, 0, 0, 0}, "message"...)
		file = appendBlock(file, &block{kind: kindGroup, group: 1, data: appendPair(nil, keys.Generation{Group: 1, Number: generation}.Entry(nil, 7), entry)})
		file = appendBlock(file, &block{kind: kindEnd, data: binary.LittleEndian.AppendUint64(nil, 3)})
		dir := t.TempDir()
		if _, err := Restore(bytes.NewReader(file), dir, true, nothing); err != nil {
			t.Fatal(err)
		}
		s, err := store.Open(dir, store.Options{ReadOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		log := entries.New(s, 1)
		if e, err := log.Current().Get(7); err != nil || string(e.Data) != "message" {
			t.Errorf("generation %d: %q, %v", generation, e.Data, err)
		}
		if _, _, err := log.SnapshotHead(); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("generation %d: the snapshot shows as %v", generation, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
