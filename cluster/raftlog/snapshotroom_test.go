package raftlog

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const largeState = 8 << 20

// newLargeState returns a backlog whose snapshot has largeState bytes, and its disk.
func newLargeState(t *testing.T, count int) (*bursts, *smallDisk) {
	t.Helper()
	disk := &smallDisk{FS: vfs.NewMem()}
	disk.free.Store(4 * ampleRoom)
	b := &bursts{t: t, node: start(t, disk, neverDue)}
	t.Cleanup(b.node.stop)
	b.burstLog = b.node.backlog(t, count)
	b.applier = b.log.(*member).applier
	b.do(func() {
		b.state = make([]byte, largeState)
		b.applier.snapshot(nil)
	})
	return b, disk
}

// TestASnapshotThatDoesNotFitIsPutOff until there is room. Meanwhile the entries that the old one covers are freed.
func TestASnapshotThatDoesNotFitIsPutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, disk := newLargeState(t, 48)
		old, held := b.applier.head, b.node.host.HeldBytes()
		disk.free.Store(largeState)
		b.keep(none)
		if b.do(b.applier.freeSpace); b.applier.head != old || b.node.host.HeldBytes() > held/16 {
			t.Fatalf("written: %v; %d of %d dead bytes stay", b.applier.head != old, b.node.host.HeldBytes(), held)
		}
		measured := b.written
		if b.do(b.applier.snapshotWanted); b.written > measured {
			t.Error("the state is measured again at once")
		}
		disk.free.Store(ampleRoom)
		b.node.now.Add(retryMs)
		if b.do(b.applier.snapshotWanted); b.applier.head == old || b.node.host.copying.Load() != 0 {
			t.Errorf("written: %v; %d bytes stay reserved", b.applier.head != old, b.node.host.copying.Load())
		}
	})
}

func TestAStopWritesNoSnapshotThatDoesNotFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, disk := newLargeState(t, 1)
		old := b.applier.head
		disk.free.Store(largeState)
		b.publish(t, 1)
		if must(t, b.log.Close()); b.applier.head != old {
			t.Error("it is written")
		}
	})
}

// TestALargeSnapshotOfFewBytesIsFreedWithThem, if the state has shrunk too, and if the disk is short of space or tolerates less garbage.
func TestALargeSnapshotOfFewBytesIsFreedWithThem(t *testing.T) {
	const copies = 4 * largeState // of the first message, in other queues
	for name, c := range map[string]struct {
		left, tolerated int64
		short, written  bool
	}{
		"short of space":    {largeState / 4, 1 << 30, true, true},
		"much is tolerated": {largeState / 4, 1 << 30, false, false},
		"less is tolerated": {largeState / 4, largeState / 2, false, true},
		"most is left":      {largeState * 3 / 4, largeState / 2, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := newLargeState(t, 1)
			b.do(func() { b.log.Account(b.messages[0].Index, copies) })
			b.publish(t, 1)
			b.do(func() { b.applier.snapshot(nil) })
			old := b.applier.head
			b.do(func() {
				b.state, b.node.host.GarbageBytes = b.state[:c.left], c.tolerated
				b.log.Account(b.messages[0].Index, -copies)
			})
			if b.keep(none); c.short {
				b.do(b.applier.freeSpace)
			}
			measured := b.written
			if b.keep(none); (b.applier.head != old) != c.written || b.written > measured {
				t.Errorf("%s: written: %v; measured again: %v", name, b.applier.head != old, b.written > measured)
			}
		})
	}
}

// TestTheRoomForASnapshotIsKnownAtAStart: the alarm must not end because the broker was restarted.
func TestTheRoomForASnapshotIsKnownAtAStart(t *testing.T) {
	const size = 100_000
	fs := vfs.NewMem()
	n := start(t, fs, Options{})
	m := n.notes(1)
	propose(t, m.log, 1, 1, strings.Repeat("x", size))
	m.wait(1)
	n.stop()
	n = start(t, fs, Options{})
	defer n.stop()
	n.notes(1)
	if _, room := n.host.SnapshotRoom(); room < 3*size || room > 4*size {
		t.Errorf("%d bytes for a state of %d", room, size)
	}
}

// TestAFullDiskFreesLessThanASnapshotTakesAfterAWhile: dead letters may wait for that space, and then no more dies.
func TestAFullDiskFreesLessThanASnapshotTakesAfterAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := newLargeState(t, 8)
		old, held := b.applier.head, b.node.host.HeldBytes()
		b.keep(none)
		if b.do(b.applier.freeSpace); b.applier.head != old || held < cheapBytes || held >= largeState {
			t.Fatalf("written at once: %v, for %d dead bytes", b.applier.head != old, held)
		}
		b.node.now.Add(smallGainShare * largeState / stateBytesPerMs)
		if b.do(b.applier.freeSpace); b.node.host.HeldBytes() > held/4 {
			t.Fatalf("%d of %d dead bytes stay", b.node.host.HeldBytes(), held)
		}
		freed := b.applier.head
		b.publish(t, 1)
		b.node.now.Add(smallGainShare * largeState / stateBytesPerMs)
		if b.do(b.applier.freeSpace); b.applier.head != freed {
			t.Error("another is written, with nothing to free")
		}
	})
}
