package raftlog

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// TestASearchFindsDamage that nobody has met. A group that is alone has a new snapshot with its next entry, and so begins again.
func TestASearchFindsDamage(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, fs, Options{})
	for group := uint64(1); group <= 2; group++ {
		m := n.notes(group)
		propose(t, m.log, 1, 1, "some-data")
		m.wait(1)
	}
	n.stop()
	n = start(t, fs, Options{})
	hurt, healthy := n.notes(1), n.notes(2)
	before := snapshotIndex(t, n.store, 1)
	must(t, n.store.DB.Delete(keys.Generation{Group: 1}.SnapshotPart(before, 0), nil))
	propose(t, hurt.log, 1, 2, "nobody has met it")
	hurt.wait(2)
	done := make(chan struct{})
	n.host.Search([]uint64{1, 2, 3}, func() { close(done) })
	<-done
	if err := hurt.log.Damage(); !errors.Is(err, oplog.ErrPartly) || healthy.log.Damage() != nil {
		t.Errorf("%v, and of the other %v", err, healthy.log.Damage())
	}
	propose(t, hurt.log, 1, 3, "x")
	hurt.wait(3)
	for written := false; !written; {
		on(t, hurt.log, func() {})
		head, _, err := entries.New(n.store, 1).SnapshotHead()
		must(t, err)
		written = head.Index > before
	}
	n.stop()
}

// TestADamagedSnapshotOfAnIdleGroupIsWrittenAnew: the machine has the only whole state, and the group could not be opened again.
func TestADamagedSnapshotOfAnIdleGroupIsWrittenAnew(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, fs, Options{SnapshotBytes: 100})
	m := n.notes(1)
	propose(t, m.log, 1, 1, strings.Repeat("x", 200))
	m.wait(1)
	on(t, m.log, func() {}) // behind the snapshot
	n.store.CommitAndWait(entries.New(n.store, 1).NewBatch())
	must(t, n.store.DB.Delete(keys.Generation{Group: 1}.SnapshotPart(snapshotIndex(t, n.store, 1), 0), nil))
	done := make(chan struct{})
	n.host.Search([]uint64{1}, func() { close(done) })
	<-done
	if err := m.log.Damage(); !errors.Is(err, oplog.ErrPartly) {
		t.Error(err)
	}
	n.stop()
	n = start(t, fs, Options{})
	n.notes(1).wait(1)
	n.stop()
}
