package raftlog

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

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

// TestAHostSearchesOneCopyAtATime: all at once leave no time for heartbeats and commits.
func TestAHostSearchesOneCopyAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, vfs.NewMem(), Options{SnapshotBytes: 100})
		defer n.stop()
		resume := n.stallSearch(t, 1)
		waiting, closing := n.notes(2).log.(*member), n.notes(3).log.(*member)
		var ended atomic.Int32
		n.host.Search([]uint64{2}, func() { ended.Add(1) })
		go func() { waiting.searchCopy(); ended.Add(1) }()
		go func() { closing.searchCopy(); ended.Add(1) }()
		if synctest.Wait(); ended.Load() != 0 {
			t.Errorf("%d searches have run beside another", ended.Load())
		}
		if n.host.receiving[2] {
			t.Error("a group that only waits for its turn cannot receive a snapshot")
		}
		must(t, closing.Close())
		if synctest.Wait(); ended.Load() == 0 {
			t.Error("a closed member waits for its turn")
		}
		resume()
		if synctest.Wait(); ended.Load() != 3 || waiting.intactUntil == 0 || closing.intactUntil != 0 {
			t.Errorf("%d searches have ended; intact until %d, the closed copy until %d", ended.Load(), waiting.intactUntil, closing.intactUntil)
		}
	})
}

// stallSearch opens a group, and starts a search that meets a damaged entry. It waits for the applier until resume is called.
func (n *node) stallSearch(t *testing.T, group uint64) (resume func()) {
	m := n.notes(group)
	propose(t, m.log, 1, 1, strings.Repeat("x", 200))
	m.wait(1)
	synctest.Wait() // for the snapshot
	must(t, n.store.DB.Set(keys.Generation{Group: group}.Entry(nil, m.spans[0].Index), []byte("?"), nil))
	resumed := make(chan struct{})
	must(t, m.log.Do(func() { <-resumed }))
	n.host.Search([]uint64{group}, func() {})
	synctest.Wait()
	return func() { close(resumed) }
}
