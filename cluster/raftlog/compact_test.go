package raftlog

import (
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// wantReadable fails unless all that is live reads as it was proposed.
func (m *notes) wantReadable(t *testing.T) {
	t.Helper()
	on(t, m.log, func() {
		for i := m.dead; i < len(m.spans); i++ {
			if data, err := m.log.Read(m.spans[i]); err != nil || !strings.HasSuffix(m.seen[i], ":"+string(data)) {
				t.Errorf("%+v: %d bytes, %v", m.spans[i], len(data), err)
			}
		}
	})
}

// sparseAroundDense returns a group with three segments. Only the second is mostly live.
func sparseAroundDense(t *testing.T) (*node, *notes) {
	t.Helper()
	n := start(t, vfs.NewMem(), Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30})
	t.Cleanup(n.stop)
	m := n.notes(1)
	for i, kib := range []int{1, 600, 600, 1, 600} {
		propose(t, m.log, 1, uint64(i+1), strings.Repeat("abcde"[i:i+1], kib<<10))
		m.wait(i + 1)
	}
	synctest.Wait()
	on(t, m.log, func() { // those that are to die come first
		for i, at := range []int{1, 4} {
			m.spans[i], m.spans[at], m.seen[i], m.seen[at] = m.spans[at], m.spans[i], m.seen[at], m.seen[i]
		}
	})
	m.forget(t, 2)
	return n, m
}

// TestPackingPassesOverADenseSegment that lies between two sparse ones of the same round.
func TestPackingPassesOverADenseSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, m := sparseAroundDense(t)
		n.host.FreeSpace()
		synctest.Wait()
		if _, held, live := n.account(1); held > live+10<<10 {
			t.Errorf("%d bytes are held for %d live ones", held, live)
		}
		m.wantReadable(t)
	})
}

// TestAStopDoesNotWaitForPacking, which may have gigabytes to copy.
func TestAStopDoesNotWaitForPacking(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, m := sparseAroundDense(t)
		a := m.log.(*member).applier
		on(t, m.log, func() { a.short = true })
		_, held, _ := n.account(1)
		if must(t, m.log.Close()); a.segments.Bytes != held {
			t.Errorf("%d bytes were packed into %d", held, a.segments.Bytes)
		}
	})
}

// snapshotting is a machine that counts its snapshots, and lets the next one fail if it has an error.
type snapshotting struct {
	*notes
	count int
	fails error
}

func (m *snapshotting) Snapshot(w io.Writer) (err error) {
	m.count++
	if err, m.fails = m.fails, nil; err != nil {
		return err
	}
	return m.notes.Snapshot(w)
}

// snapshotting opens a group, and has it apply two batches of a size. The first is dead.
func (n *node) snapshotting(t *testing.T, size int) (*snapshotting, *applier) {
	t.Helper()
	m := &snapshotting{notes: newNotes()}
	m.log = n.open(1, m)
	close(m.opened)
	for i, size := range []int{size, 1} {
		propose(t, m.log, 1, uint64(i+1), strings.Repeat("x", size))
		m.wait(i + 1)
	}
	synctest.Wait()
	m.forget(t, 1)
	return m, m.log.(*member).applier
}

// TestASnapshotThatFailsReplacesNothing: the process ends, and finds its log again.
func TestASnapshotThatFailsReplacesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, broken := vfs.NewCrashableMem(), errors.New("broken")
		n := start(t, fs, Options{})
		m, a := n.snapshotting(t, 1)
		var ended error
		on(t, m.log, func() {
			m.fails, n.host.Fatal = broken, func(err error) { ended = err }
			a.snapshot(nil)
		})
		synctest.Wait()
		left := fs.CrashClone(vfs.CrashCloneCfg{})
		if n.stop(); !errors.Is(ended, broken) {
			t.Fatalf("the process goes on: %v", ended)
		}
		n = start(t, left, Options{})
		defer n.stop()
		again := n.notes(1)
		again.wait(2)
		again.wantReadable(t)
	})
}

// TestNoSnapshotIsWrittenInVain: each takes room, also on a disk that is short of it, and the requests are repeated.
func TestNoSnapshotIsWrittenInVain(t *testing.T) {
	busy := func(flag *bool, a *applier) {
		*flag = true
		a.snapshotWanted()
		a.freeSpace()
		if a.since = sinceMax * a.member.host.SnapshotBytes; a.snapshotDue() {
			t.Error("another is due")
		}
		*flag = false
	}
	for name, c := range map[string]struct {
		dead int
		do   func(*applier)
		want int
	}{
		"much is dead":        {cheapBytes, (*applier).freeSpace, 1},
		"little is dead":      {cheapBytes / 2, (*applier).freeSpace, 0},
		"one is written":      {cheapBytes, func(a *applier) { busy(&a.writing, a) }, 0},
		"entries are packed":  {cheapBytes, func(a *applier) { busy(&a.packing, a) }, 0},
		"one is installed":    {cheapBytes, func(a *applier) { busy(&a.installing, a) }, 0},
		"nothing has changed": {1, func(a *applier) { a.snapshot(nil); a.snapshot(nil) }, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, vfs.NewMem(), Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30})
			defer n.stop()
			m, a := n.snapshotting(t, c.dead)
			on(t, m.log, func() {
				if c.do(a); m.count != c.want {
					t.Errorf("%s: %d snapshots", name, m.count)
				}
			})
		})
	}
}

// TestAMemberThatStopsBeforeTheFirstEntryFollows with entries: a snapshot of nothing would have another term than the others' logs.
func TestAMemberThatStopsBeforeTheFirstEntryFollows(t *testing.T) {
	seeded(t, 1)
	p, all := &play{t: t, stage: newStage(Options{}, newHistory()), random: rand.New(rand.NewPCG(1, 1))}, []uint64{1, 2, 3}
	for _, id := range all {
		p.stage.add(id, all)
	}
	must(t, p.each(all, (*actor).start))
	a := p.stage.actors[3]
	a.member.applier.do(func() { a.member.applier.snapshot(nil) }) // as Close does
	must(t, p.stage.settle())
	p.restart(a)
	for range 2 * electionTicks {
		must(t, p.stage.actors[1].tick())
	}
	must(t, p.run(2))
	p.write(1, 1)
	if must(t, p.run(heartbeatTicks)); a.machine.state.Count != 1 || a.member.entries.Generation() != 0 {
		t.Error(p.status())
	}
	must(t, p.stage.end())
}

// TestACompactionEndsWithItsGeneration: its last steps may run after a snapshot from another member was installed. They leave that one the
// newest, which lagging members are offered, and do not end the next compaction.
func TestACompactionEndsWithItsGeneration(t *testing.T) {
	p, a, _ := behindASnapshot(t)
	m, old := a.member, a.member.entries
	own := &entries.Head{Index: m.applier.index}
	must(t, p.stage.carryStream(1, 3, 1<<30))
	received := m.applier.head
	m.applier.writing, m.applier.packing = true, true
	m.snapshotWritten(own, retention{})
	m.applier.pack(own.Index, old)
	m.applier.pass(&a.tasks)
	if offered, err := m.log.Snapshot(); err != nil || offered.GetMetadata().GetIndex() != received.Index {
		t.Errorf("it offers %v, and has received %d: %v", offered, received.Index, err)
	}
	if !m.applier.writing || !m.applier.packing {
		t.Error("the next compaction counts as done")
	}
	m.applier.writing, m.applier.packing = false, false
}

// TestAClosedMemberDoesNotWaitForRaft to learn what its snapshot covers: the worker would spin, since raft is told nothing more.
func TestAClosedMemberDoesNotWaitForRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, vfs.NewMem(), Options{})
		defer n.stop()
		_, a := n.snapshotting(t, 1)
		m := a.member
		must(t, m.Close())
		m.worker.call(func() {
			m.snapshotWritten(&entries.Head{Index: a.index + 1, Generation: 1}, retention{})
			m.worker.mu.Lock()
			defer m.worker.mu.Unlock()
			if len(m.worker.calls) > 0 {
				t.Error("the worker is called again")
				m.worker.calls = nil
			}
		})
		synctest.Wait()
	})
}

// TestNothingIsRemovedThatRaftStillReads: its log cannot begin behind an entry whose term is unreadable.
func TestNothingIsRemovedThatRaftStillReads(t *testing.T) {
	p := staged(t, neverDue)
	a := p.stage.actors[2]
	m, first := a.member, a.member.log.last+1
	p.write(1, 512<<10) // a segment by itself, which dies
	p.writeMany(scribeKeeps)
	limit := m.log.last - 1
	m.log.recent, m.log.bytes = nil, 0
	p.spoil(a, limit)
	m.applier.marks = []mark{{limit, m.applier.total}}
	m.replicated.Store(limit)
	m.applier.do(m.applier.snapshotWanted)
	must(t, p.stage.settle())
	if _, err := m.log.Entries(first, limit, 1<<30); err != nil || m.log.head == nil || !m.unfit() {
		t.Errorf("%v; snapshot: %v; damage: %v", err, m.log.head, m.Damage())
	}
}

// laborious is a machine that takes time for each entry, however short.
type laborious struct {
	burstLog
	clock *atomic.Int64
}

const labourMs = replayMs / 10

func (m *laborious) Apply(list []oplog.Entry) {
	m.clock.Add(labourMs)
	m.burstLog.Apply(list)
}

// TestAStartHasLittleWorkToRepeat, though all of it is in a few bytes of log. A large state is written less often.
func TestAStartHasLittleWorkToRepeat(t *testing.T) {
	for state, want := range map[int64]int{1: 6, 2 * replayMs * stateBytesPerMs: 3} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, vfs.NewMem(), Options{})
			defer n.stop()
			m := &laborious{applied: make(chan struct{}, 1), state: []byte{0}, clock: &n.now}
			m.log = n.open(1, m)
			for range 6 * replayMs / labourMs {
				on(t, m.log, func() {
					a := m.log.(*member).applier
					a.state, a.size.bytes = state, state
				})
				n.now.Add(replayMs) // idle
				must(t, m.log.Propose(oplog.Batch{Data: []byte{0}}))
				<-m.applied
				synctest.Wait()
			}
			if m.written != want {
				t.Errorf("%d snapshots of %d bytes, want %d", m.written, state, want)
			}
		})
	}
}
