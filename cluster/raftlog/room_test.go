package raftlog

import (
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// smallDisk has as many bytes free as it is told.
type smallDisk struct {
	vfs.FS
	free   atomic.Uint64
	tables atomic.Pointer[chan struct{}] // if set, new tables wait until it is closed
}

func (d *smallDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if tables := d.tables.Load(); tables != nil && strings.HasSuffix(name, ".sst") {
		<-*tables
	}
	return d.FS.Create(name, category)
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free.Load(), TotalBytes: 1 << 40}, nil
}

// halves is a machine of which every second batch lives.
type halves struct {
	passing
	count int
	spans []oplog.Span
	asked func() // is called for each round of packing; may be nil
}

func (h *halves) Apply(list []oplog.Entry) {
	for i := range list {
		for _, b := range list[i].Batches {
			if h.count++; h.count%2 == 0 {
				h.spans = append(h.spans, oplog.Span{Index: list[i].Index, Offset: b.At, Length: uint32(len(b.Data))})
				h.log.Account(list[i].Index, int64(len(b.Data)))
			}
			h.applied <- nil
		}
	}
}

func (h *halves) Snapshot(io.Writer) error { return nil }

func (h *halves) Live(from, to uint64, visit func(oplog.Span)) {
	if h.asked != nil {
		h.asked()
	}
	for _, s := range h.spans {
		if s.Index >= from && s.Index < to {
			visit(s)
		}
	}
}

const halvesBytes = 8 << 20

// fillHalves writes halvesBytes, of which half is dead, to a disk with so many bytes free.
func fillHalves(t *testing.T, free uint64, o Options) (*node, *halves, *smallDisk) {
	t.Helper()
	disk := &smallDisk{FS: vfs.NewMem()}
	disk.free.Store(free)
	n := start(t, disk, o)
	return n, n.halves(t, 1), disk
}

// halves opens a group, and writes halvesBytes to it.
func (n *node) halves(t *testing.T, group uint64) *halves {
	t.Helper()
	const size = 64 << 10
	h, random := &halves{}, rand.NewChaCha8([32]byte{})
	h.applied = make(chan []byte, 1)
	h.log = n.open(group, h)
	for i := range halvesBytes / size {
		data := make([]byte, size)
		_, _ = random.Read(data) // it never fails
		must(t, h.log.Propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: uint64(i + 1)}, Data: data}))
		<-h.applied
	}
	return h
}

// settled waits until no snapshot is written and nothing is packed.
func (h *halves) settled(t *testing.T) {
	t.Helper()
	for a, busy := h.log.(*member).applier, true; busy; {
		on(t, h.log, func() { busy = a.writing || a.packing })
	}
}

// TestPackingDoesNotFillTheDisk: its copies take room before the originals give theirs back.
func TestPackingDoesNotFillTheDisk(t *testing.T) {
	for free, packs := range map[uint64]bool{1 << 30: true, 30 << 20: true, 4 << 20: false} {
		n, h, _ := fillHalves(t, free, Options{GarbageBytes: 1})
		h.settled(t)
		if held := n.host.HeldBytes(); (held < halvesBytes*7/8) != packs {
			t.Errorf("with %d bytes free, %d of %d are held", free, held, halvesBytes)
		}
		n.stop()
	}
}

// TestGroupsDoNotPackIntoTheSameRoom: a disk alarm starts them all at once, and the free space shows no copy before it is written. With room
// for all, none waits for the reads of another.
func TestGroupsDoNotPackIntoTheSameRoom(t *testing.T) {
	for spare, atOnce := range map[uint64]int32{1: 1, 1 << 30: 2} {
		synctest.Test(t, func(t *testing.T) {
			n, first, disk := fillHalves(t, 30<<20, Options{})
			defer n.stop()
			var copying atomic.Int32
			read := make(chan struct{})
			for _, h := range []*halves{first, n.halves(t, 2)} {
				on(t, h.log, func() { h.asked = func() { copying.Add(1); <-read } })
			}
			synctest.Wait()
			disk.free.Store(disk.free.Load() - n.store.Spare() + spare)
			n.host.FreeSpace()
			if time.Sleep(time.Second); copying.Load() != atOnce {
				t.Errorf("%d groups copy at once into %d bytes", copying.Load(), spare)
			}
			close(read)
			if time.Sleep(5 * time.Second); n.host.HeldBytes() > 2*halvesBytes*5/8 {
				t.Errorf("%d of %d bytes are held, and half of them live", n.host.HeldBytes(), 2*halvesBytes)
			}
		})
	}
}

// TestWhatIsDeadIsFreedWhenAskedFor, though it is less than may lie on the disk, and also if there was no room at first.
func TestWhatIsDeadIsFreedWhenAskedFor(t *testing.T) {
	n, h, disk := fillHalves(t, 4<<20, Options{})
	defer n.stop()
	for _, free := range []uint64{4 << 20, 40 << 20} {
		disk.free.Store(free)
		h.settled(t)
		n.host.FreeSpace()
		h.settled(t)
	}
	if held := n.host.HeldBytes(); held > halvesBytes*5/8 {
		t.Errorf("%d of %d bytes are held, and half of them live", held, halvesBytes)
	}
}

// TestWhatDiesDuringAPackingIsFreedToo: a second queue is purged while the space of the first is being freed.
func TestWhatDiesDuringAPackingIsFreedToo(t *testing.T) {
	n, h, _ := fillHalves(t, 40<<20, Options{})
	defer n.stop()
	h.settled(t)
	purge := func() {
		for _, s := range h.spans {
			h.log.Account(s.Index, -int64(s.Length))
		}
		h.spans = nil
	}
	on(t, h.log, func() {
		h.asked = func() {
			if len(h.log.(*member).applier.sparse) == 0 { // the last round
				_ = h.log.Do(purge) // the log is open
			}
		}
	})
	for range 2 {
		n.host.FreeSpace()
		h.settled(t)
	}
	if held := n.host.HeldBytes(); held > halvesBytes/16 {
		t.Errorf("%d bytes are held, and none of them live", held)
	}
}

// TestWhatASnapshotLeftIsFreedAtTheStart: the process may end between a snapshot and the removal of what it covers.
func TestWhatASnapshotLeftIsFreedAtTheStart(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, fs, Options{})
	m := n.notes(1)
	const count = 5
	for i := range count {
		propose(t, m.log, 1, uint64(i+1), strings.Repeat("x", 600_000))
	}
	m.wait(count)
	m.forget(t, count)
	n.stop()
	n = start(t, fs, Options{GarbageBytes: 100_000})
	defer n.stop()
	m = n.notes(1)
	propose(t, m.log, 1, count+1, "a-little-more")
	m.wait(count + 1)
	var due bool
	on(t, m.log, func() {
		a := m.log.(*member).applier
		due = a.writing || a.packing || a.segments.Dead() < a.slack()
	})
	if !due {
		t.Error("dead entries stay, and nothing is about to free them")
	}
}

// TestWhatDiesDuringASnapshotIsFreed, although the disk has room and nothing more is written.
func TestWhatDiesDuringASnapshotIsFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, vfs.NewMem(), Options{GarbageBytes: 10_000})
		defer n.stop()
		m := n.notes(1)
		propose(t, m.log, 1, 1, strings.Repeat("x", 100_000))
		m.wait(1)
		queued := make(chan struct{})
		must(t, m.log.Do(func() { <-queued; m.log.(*member).applier.snapshot(nil) }))
		propose(t, m.log, 1, 2, "a-purge-of-all")
		synctest.Wait()
		go m.forget(t, 2)
		synctest.Wait()
		close(queued)
		synctest.Wait()
		if _, held, live := n.account(1); held > 10_000 {
			t.Errorf("%d bytes are held, and %d of them live", held, live)
		}
	})
}

// TestAGroupServesWhileRoomIsMade: consumers are what empties a full disk, and a compaction may take long.
func TestAGroupServesWhileRoomIsMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, h, disk := fillHalves(t, 30<<20, Options{})
		defer n.stop()
		synctest.Wait()
		tables := make(chan struct{})
		disk.tables.Store(&tables)
		on(t, h.log, h.log.(*member).applier.freeSpace)
		synctest.Wait()
		must(t, h.log.Propose(oplog.Batch{From: oplog.Origin{Session: 2, Seq: 1}, Data: []byte("an ack")}))
		if synctest.Wait(); len(h.applied) == 0 {
			t.Error("an entry waits for the compaction")
		}
		if held := n.host.HeldBytes(); held < halvesBytes {
			t.Errorf("%d bytes are held: packing has not waited for the compaction", held)
		}
		close(tables)
		if synctest.Wait(); n.host.HeldBytes() > halvesBytes*5/8 {
			t.Errorf("%d of %d bytes are held, and half of them live", n.host.HeldBytes(), halvesBytes)
		}
	})
}

// TestNoRoomIsMadeUnlessSomethingIsCopied: the group would take no snapshot until the whole store is compacted.
func TestNoRoomIsMadeUnlessSomethingIsCopied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, h, disk := fillHalves(t, 30<<20, Options{})
		defer n.stop()
		synctest.Wait()
		a, tables := h.log.(*member).applier, make(chan struct{})
		defer close(tables)
		disk.tables.Store(&tables)
		on(t, h.log, a.compactNow)
		if synctest.Wait(); a.compacting() || !n.store.ShortOfRoom() {
			t.Errorf("it waits: %v; room is short: %v", a.compacting(), n.store.ShortOfRoom())
		}
	})
}

// slowReceiver is a network whose streams are read only when a test does so.
type slowReceiver struct {
	Network
	w *io.PipeWriter
}

func (s slowReceiver) Stream(_ uint64, write func(io.Writer) error) error { return write(s.w) }

// TestAStreamThatStandsStillDoesNotKeepADiskFull: its view keeps whatever the store had, of all groups. One that advances goes on.
func TestAStreamThatStandsStillDoesNotKeepADiskFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, 50, 10_000)
		defer func() { must(t, b.stage.end()) }()
		h, m := b.stage.actors[1].host, b.stage.actors[1].member
		r, w := io.Pipe()
		defer r.Close()
		h.Network = slowReceiver{h.Network, w}
		said := make(chan error, 1)
		go func() { said <- h.streamOne(m, &raftpb.Message{To: new(uint64(3))}) }()
		viewsAfter := func(checks int) int { // a write is read first
			_, err := r.Read(make([]byte, streamMessageMax))
			must(t, err)
			for range checks {
				synctest.Wait()
				h.FreeSpace()
			}
			synctest.Wait()
			return h.Store.DB.Metrics().Snapshots.Count
		}
		for range 2 {
			if viewsAfter(stillChecks-1) != 1 {
				t.Error("it is given up, although it advances")
			}
		}
		if views := viewsAfter(stillChecks); views != 0 {
			t.Errorf("%d views stay", views)
		}
		go io.Copy(io.Discard, r)
		if <-said == nil {
			t.Error("it counts as sent")
		}
	})
}
