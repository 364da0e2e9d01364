package raftlog

import (
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/warrenmq/warren/store/oplog"
)

// holdTimer lets no deferred batch become overdue: the worker believes that its timer runs.
func (n *node) holdTimer() {
	d := &n.host.workers[0].deferred
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timed = true
}

func proposeDeferrable(t *testing.T, log oplog.Log, seq uint64) {
	t.Helper()
	must(t, log.Propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 2, Seq: seq}, Deferrable: true, Data: []byte("ack")}))
}

// TestDeferrableBatchesShareTheNextSync, of whichever group, and keep their place.
func TestDeferrableBatchesShareTheNextSync(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	defer n.stop()
	n.holdTimer()
	a, b := n.notes(1), n.notes(2)
	for _, m := range []*notes{a, b} {
		propose(t, m.log, 1, 1, "first")
		m.wait(1)
		on(t, m.log, func() {})
	}
	before, _ := n.store.Written()
	const rounds = 50
	for i := range rounds {
		proposeDeferrable(t, a.log, uint64(i+1))
		proposeDeferrable(t, b.log, uint64(i+1))
		propose(t, a.log, 1, uint64(i+2), "message")
		a.wait(3 + 2*i)
		b.wait(2 + i)
		on(t, a.log, func() {})
		on(t, b.log, func() {})
	}
	if after, _ := n.store.Written(); after-before != rounds {
		t.Errorf("%d messages took %d syncs", rounds, after-before)
	}
	if want := []string{"1.1.1:first", "1.2.1:ack", "1.1.2:message", "1.2.2:ack"}; !slices.Equal(a.seen[:4], want) {
		t.Errorf("applied %q, want %q", a.seen[:4], want)
	}
}

// TestADeferrableBatchIsAppliedWhenNothingFollows: after a while, or when the log is closed.
func TestADeferrableBatchIsAppliedWhenNothingFollows(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	m := n.notes(1)
	for i := range 5 {
		proposeDeferrable(t, m.log, uint64(2*i+1))
		propose(t, m.log, 1, uint64(i+1), "message")
		m.wait(3*i + 2)
		proposeDeferrable(t, m.log, uint64(2*i+2))
		m.wait(3*i + 3)
	}
	n.holdTimer()
	proposeDeferrable(t, m.log, 11)
	n.stop()
	if len(m.seen) != 16 {
		t.Errorf("%d of 16 batches were applied", len(m.seen))
	}
}

// TestWhatAWorkerRemembersIsBounded on a broker that is alone, where no tick clears anything away.
func TestWhatAWorkerRemembersIsBounded(t *testing.T) {
	n := start(t, vfs.NewMem(), Options{})
	m := n.notes(1)
	for i := range 2 * recentEntries {
		propose(t, m.log, 1, uint64(i+1), "x")
		m.wait(i + 1)
	}
	n.stop()
	if writes, recent := len(n.host.workers[0].disk.writes), len(m.log.(*member).log.recent); writes > 10 || recent > recentEntries {
		t.Errorf("it remembers %d writes and %d entries", writes, recent)
	}
}

func proposeEarly(t *testing.T, log oplog.Log, seq uint64) {
	t.Helper()
	must(t, log.Propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 3, Seq: seq}, Early: true, Data: []byte("ack")}))
}

// afterACrash gives what a group has after the machine has lost all that is not synced.
func afterACrash(t *testing.T, fs *vfs.MemFS) []string {
	t.Helper()
	n := start(t, fs.CrashClone(vfs.CrashCloneCfg{}), Options{})
	m := n.notes(1)
	n.stop()
	return m.seen
}

// TestEarlyBatchesAreAppliedWithoutASync, and the next sync keeps them.
func TestEarlyBatchesAreAppliedWithoutASync(t *testing.T) {
	fs := vfs.NewCrashableMem()
	n := start(t, fs, Options{})
	defer n.stop()
	n.holdTimer()
	m := n.notes(1)
	propose(t, m.log, 1, 1, "first")
	m.wait(1)
	for i := range 20 {
		proposeEarly(t, m.log, uint64(i+1))
		m.wait(i + 2)
	}
	if kept := afterACrash(t, fs); len(kept) != 1 {
		t.Errorf("without a sync the disk has %q", kept)
	}
	propose(t, m.log, 1, 2, "last")
	m.wait(22)
	if kept := afterACrash(t, fs); len(kept) != 22 {
		t.Errorf("behind a sync the disk has %q", kept)
	}
}

// TestEarlyBatchesAreSyncedWhenNothingFollows.
func TestEarlyBatchesAreSyncedWhenNothingFollows(t *testing.T) {
	fs := vfs.NewCrashableMem()
	n := start(t, fs, Options{})
	defer n.stop()
	m := n.notes(1)
	for i := range 3 {
		proposeEarly(t, m.log, uint64(i+1))
		m.wait(i + 1)
		for deadline := time.Now().Add(time.Minute); len(afterACrash(t, fs)) <= i; {
			if time.Now().After(deadline) {
				t.Fatalf("batch %d does not get to the disk", i)
			}
		}
	}
}

// TestADeferredEarlyBatchWaitsOnce: the timer that ends its deferral also has it synced.
func TestADeferredEarlyBatchWaitsOnce(t *testing.T) {
	fs := vfs.NewCrashableMem()
	n := start(t, fs, Options{})
	defer n.stop()
	m := n.notes(1)
	propose(t, m.log, 1, 1, "first")
	m.wait(1)
	n.holdTimer()
	must(t, m.log.Propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 3, Seq: 1}, Deferrable: true, Early: true, Data: []byte("ack")}))
	n.host.workers[0].call(m.log.(*member).endDeferral)
	m.wait(2)
	if kept := afterACrash(t, fs); len(kept) != 2 {
		t.Errorf("the disk has %q", kept)
	}
}

// TestAnEarlyBatchTakesNoOtherAlong: what shares its entry, or lies before it, is applied only when it is on the disk.
func TestAnEarlyBatchTakesNoOtherAlong(t *testing.T) {
	for _, deferrable := range []bool{false, true} {
		syncing := make(chan struct{}, 1)
		h := &hang{nudge: func() { syncing <- struct{}{} }}
		n := start(t, errorfs.Wrap(vfs.NewMem(), h), Options{})
		n.holdTimer()
		m := n.notes(1)
		propose(t, m.log, 1, 1, "first")
		m.wait(1)
		h.set(true)
		must(t, m.log.Propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 2}, Deferrable: deferrable, Data: []byte("message")}))
		if deferrable {
			proposeEarly(t, m.log, 1)
		}
		<-syncing
		proposeEarly(t, m.log, 2)
		for range 4 { // rounds of the worker: more than it takes to propose, write and commit
			done := make(chan struct{})
			n.host.workers[0].call(func() { close(done) })
			<-done
		}
		on(t, m.log, func() {
			if len(m.seen) != 1 {
				t.Errorf("while the disk hangs %q are applied", m.seen)
			}
		})
		h.set(false)
		n.stop()
	}
}

// TestAnEarlyEntryTakesNoOtherAlong that is written in the same round.
func TestAnEarlyEntryTakesNoOtherAlong(t *testing.T) {
	fs := vfs.NewCrashableMem()
	n := start(t, fs, Options{})
	defer n.stop()
	n.holdTimer()
	m := n.notes(1)
	propose(t, m.log, 1, 1, "first")
	m.wait(1)
	must(t, m.log.Propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 2}, Deferrable: true, Data: make([]byte, entryMax)}))
	proposeEarly(t, m.log, 1)
	m.wait(3)
	if kept := afterACrash(t, fs); len(kept) != 3 {
		t.Errorf("the disk has %d of 3 batches", len(kept))
	}
}

// TestNothingIsEarlyInACluster, even in a group of one: other nodes may have seen the effects.
func TestNothingIsEarlyInACluster(t *testing.T) {
	s := beginSmall(t)
	s.first.hang.set(true)
	must(t, s.first.propose(oplog.Batch{From: oplog.Origin{Node: 1, Session: 1, Seq: 1}, Early: true, Data: []byte("ack")}))
	if s.first.machine.state.Count > 0 {
		t.Error("it is applied before it is on the disk")
	}
}
