package raftlog

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/keys"
	"github.com/warrenmq/warren/store/oplog"
)

// bursts is a sole member with a backlog, for a bubble of synctest. Its methods return when the member has nothing left to do.
type bursts struct {
	*burstLog
	t       *testing.T
	node    *node
	applier *applier
}

func newBursts(t *testing.T, count int, o Options) *bursts {
	t.Helper()
	b := &bursts{t: t, node: start(t, vfs.NewMem(), o)}
	t.Cleanup(b.node.stop)
	b.burstLog = b.node.backlog(t, count)
	b.applier = b.log.(*member).applier
	synctest.Wait()
	return b
}

// do runs f on the applier.
func (b *bursts) do(f func()) {
	on(b.t, b.log, f)
	synctest.Wait()
}

// keep settles all messages but those that it is told to keep, and applies an entry as small as an acknowledgement.
func (b *bursts) keep(keeps func(message int) bool) {
	b.do(func() {
		for i := range b.messages {
			if s := &b.messages[i]; s.Length > 0 && !keeps(i) {
				b.log.Account(s.Index, -int64(s.Length))
				s.Length = 0
			}
		}
	})
	must(b.t, b.log.Propose(oplog.Batch{Data: []byte{0}}))
	<-b.applied
	synctest.Wait()
}

func none(int) bool { return false }

func firstOfABurst(message int) bool { return message%burstMessages == 0 }

// neverDue are options with which a member takes no snapshot by itself.
var neverDue = Options{SnapshotBytes: 1 << 30, GarbageBytes: 1 << 30}

// pack compacts as under a disk alarm, however little is dead.
func (b *bursts) pack() {
	b.do(func() {
		b.applier.short = true
		b.applier.compactNow()
	})
}

// dead returns the bytes of the log that are not live.
func (b *bursts) dead() (bytes int64) {
	b.do(func() { bytes = b.applier.segments.Dead() })
	return bytes
}

// TestSpaceIsFreedWithoutNewLog: settling takes few bytes, and frees many.
func TestSpaceIsFreedWithoutNewLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBursts(t, 10, Options{SnapshotBytes: 64 << 20, GarbageBytes: 1 << 20})
		if b.keep(none); b.dead() > 0 {
			t.Errorf("%d dead bytes stay", b.dead())
		}
		if index, _, stored, err := entries.New(b.node.store, 1).Last(); stored || err != nil {
			t.Errorf("entry %d is still stored: %v", index, err)
		}
	})
}

// TestAnUnreadableMessagePinsItsSegmentOnlyWhileItLives. The others of its round are packed, and a failing disk is not read again in vain.
// An absent one is what a replay meets, or a member that catches up: a later entry settles it.
func TestAnUnreadableMessagePinsItsSegmentOnlyWhileItLives(t *testing.T) {
	const segment = 3 * burstMessages * messageBytes
	for _, absent := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBursts(t, 6, neverDue)
			b.keep(firstOfABurst)
			key := keys.Generation{Group: 1}.Entry(nil, b.messages[0].Index)
			if must(t, b.node.store.DB.Set(key, []byte("?"), nil)); absent {
				must(t, b.node.store.DB.Delete(key, nil))
			}
			if b.pack(); b.dead() > segment+messageBytes || (b.log.Damage() == nil) != absent {
				t.Errorf("absent: %v: %d dead bytes stay; damage: %v", absent, b.dead(), b.log.Damage())
			}
			walks := b.walks
			if b.pack(); b.walks > walks {
				t.Errorf("absent: %v: it is tried again, although nothing has changed", absent)
			}
			b.keep(func(message int) bool { return message > 0 })
			if b.pack(); b.dead() > messageBytes {
				t.Errorf("absent: %v: %d dead bytes stay after the message has gone", absent, b.dead())
			}
			b.deliver(t, []int{burstMessages, 5 * burstMessages})
		})
	}
}

// TestASnapshotThatFallsDueDuringACompactionFollowsIt, although no entry does. Here it replaces one that may be damaged, without which
// the group could not be opened after a crash. A stop does not wait for a second one.
func TestASnapshotThatFallsDueDuringACompactionFollowsIt(t *testing.T) {
	for _, ending := range []bool{false, true} {
		s := startStepped(t, vfs.NewMem())
		s.applier.ending = ending
		s.applier.snapshot(nil)
		s.awaitSyncs()
		first, synced := s.applier.index, s.worker.calls
		s.worker.calls = nil
		s.damaged(entries.ErrDamaged)
		s.finish()
		s.worker.calls = synced
		if s.finish(); (snapshotIndex(t, s.host.Store, 1) == first) != ending {
			t.Errorf("stopping: %v, and written anew: %v", ending, ending)
		}
	}
}

// TestPackingGoesInRounds: the group serves between them, and only the copies of one are in memory.
func TestPackingGoesInRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBursts(t, 9, neverDue)
		b.keep(func(message int) bool { return message%2 == 0 })
		if b.pack(); b.walks < int(b.applier.segments.Live/entries.SegmentBytes) || b.dead() > cheapBytes/16 {
			t.Errorf("%d rounds have left %d dead bytes", b.walks, b.dead())
		}
	})
}

// TestACopyThatIsBeingReplacedIsNotPacked: the disk holds two copies already. Should it stay after all, it is packed when asked.
func TestACopyThatIsBeingReplacedIsNotPacked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBursts(t, 6, neverDue)
		b.keep(firstOfABurst)
		b.do(func() {
			b.applier.freeSpace()
			b.applier.installing = true
		})
		if b.walks > 0 {
			t.Error("it is packed")
		}
		b.do(func() { b.applier.installing = false })
		if b.do(b.applier.freeSpace); b.dead() > messageBytes {
			t.Errorf("%d dead bytes stay", b.dead())
		}
	})
}

// TestWhenASmallSnapshotIsTakenEarly, so that entries are removed before a flush writes them again.
func TestWhenASmallSnapshotIsTakenEarly(t *testing.T) {
	for name, c := range map[string]struct {
		since, ms  int64
		replicated uint64
		due        bool
	}{
		"the last one is old": {cheapBytes, cheapMs, 11, true},
		"the last one is new": {cheapBytes, cheapMs - 1, 11, false},
		"the rate is high":    {cheapMost, 0, 11, true},
		"a member lags":       {cheapMost, cheapMs, 10, false},
	} {
		a := &applier{member: &member{host: newHost(Options{})}, conf: &raftpb.ConfState{Voters: []uint64{1, 2, 3}}}
		a.startFrom(&entries.Head{Index: 10})
		a.member.replicated.Store(c.replicated)
		if a.since, a.time = c.since, c.ms; a.snapshotDue() != c.due {
			t.Errorf("%s: due: %v", name, !c.due)
		}
	}
}

// TestARoundCopiesLittleThoughItsSegmentsSeemedEmpty: their messages had gone to a thousand queues, and one of these has kept half of them.
func TestARoundCopiesLittleThoughItsSegmentsSeemedEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBursts(t, 24, neverDue)
		b.keep(func(message int) bool { return message%2 == 0 })
		b.do(func() {
			for _, s := range b.messages {
				b.applier.member.Discount(s.Index, int64(s.Length-s.Length/1000))
			}
		})
		if b.pack(); b.walks < int(b.applier.segments.Live/entries.SegmentBytes) || b.applier.segments.Bytes > b.applier.segments.Live*9/8 {
			t.Errorf("%d rounds have left %d bytes, for %d live ones", b.walks, b.applier.segments.Bytes, b.applier.segments.Live)
		}
	})
}

// living returns the numbers of the messages that are not settled.
func (b *bursts) living() (list []int) {
	b.do(func() {
		b.applier.cache.forget(0, b.applier.index) // they have to be on the disk
		for i, s := range b.messages {
			if s.Length > 0 {
				list = append(list, i)
			}
		}
	})
	return list
}

// TestWhatArrivesBetweenRoundsOfPackingStays, however full the newest segment was when it was chosen. So do dead bytes that no snapshot
// covers: a start applies them again.
func TestWhatArrivesBetweenRoundsOfPackingStays(t *testing.T) {
	for count := 1; count <= 6; count++ {
		for _, arriving := range []int{2, burstMessages} {
			synctest.Test(t, func(t *testing.T) {
				b, _ := newLargeState(t, count)
				b.do(func() { b.state = nil })
				b.keep(func(message int) bool { return message%2 == 0 })
				b.node.host.copying.Add(4 * ampleRoom) // other groups are packing
				b.pack()
				var data []byte
				first := len(b.messages)
				for i := range arriving {
					data = append(data, burstBody(first+i)...)
				}
				must(t, b.log.Propose(oplog.Batch{Data: data}))
				<-b.applied
				settled := b.messages[first]
				b.keep(func(message int) bool { return message != first })
				b.node.host.copying.Add(-4 * ampleRoom)
				synctest.Sleep(packPause)
				b.deliver(t, b.living())
				b.do(func() { b.messages[first] = settled })
				if b.deliver(t, []int{first}); b.dead() > burstMessages*messageBytes/8 {
					t.Errorf("%d bursts, and %d messages: %d dead bytes stay", count, arriving, b.dead())
				}
			})
		}
	}
}

// TestLiveBytesThatTheMachineDoesNotNameAreNotPackedAway: a fault of that kind costs space, and no message.
func TestLiveBytesThatTheMachineDoesNotNameAreNotPackedAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBursts(t, 6, neverDue)
		b.keep(firstOfABurst)
		b.do(func() { b.messages[0].Length = 0 })
		b.pack()
		b.do(func() { b.messages[0].Length = messageBytes })
		if b.deliver(t, b.living()); b.dead() > 3*burstMessages*messageBytes {
			t.Errorf("%d dead bytes stay, also of other segments", b.dead())
		}
	})
}
