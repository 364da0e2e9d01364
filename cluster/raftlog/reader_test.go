package raftlog

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

// TestReadingBesideTheMachine gives the same bytes, and when they came, whether an entry is whole or packed.
func TestReadingBesideTheMachine(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{SnapshotBytes: 2000})
	defer n.stop()
	m := n.notes(5)
	const batches = 200
	for i := range batches {
		propose(t, m.log, 1, uint64(i+1), strings.Repeat("x", i+1))
	}
	m.wait(batches)
	var read oplog.Reader
	on(t, m.log, func() { read = m.log.Reader() })
	for i, s := range m.spans {
		data, ms, err := read(s)
		if err != nil || len(data) != i+1 || ms != 0 && (ms < m.times[0] || ms > m.times[len(m.times)-1]) {
			t.Fatalf("%+v: %d bytes of %d ms, %v", s, len(data), ms, err)
		}
	}
	if _, _, err := read(oplog.Span{Index: 1 << 40, Length: 1}); err == nil {
		t.Error("there is an entry that never was")
	}
	must(t, m.log.Damage()) // a reader also misses the entries of a copy that a snapshot has replaced
}
