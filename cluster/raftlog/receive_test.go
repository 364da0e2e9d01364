package raftlog

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// behindASnapshot returns a play in which a snapshot is on its way to the third member, and the bytes of that stream.
func behindASnapshot(t *testing.T) (*play, *actor, []byte) {
	t.Helper()
	p := staged(t, Options{SnapshotBytes: 1000})
	p.write(1, 1)
	must(t, p.run(3))
	p.cut([]uint64{3}, true)
	must(t, p.run(3*electionTicks))
	for range 8 {
		p.write(1, 2000)
		must(t, p.run(1))
	}
	p.cut([]uint64{3}, false)
	for range 4 {
		must(t, p.stage.actors[1].tick())
		must(t, errors.Join(p.stage.carry(1, 3, 100), p.stage.carry(3, 1, 100)))
	}
	if !p.stage.isStreaming(1, 3) {
		t.Fatal(p.status())
	}
	return p, p.stage.actors[3], slices.Clone(p.stage.long[[2]uint64{1, 3}].data)
}

// await lets the nodes work until f has returned. It is for a bubble of synctest.
func (p *play) await(f func() error) error {
	said := make(chan error, 1)
	go func() { said <- f() }()
	for {
		must(p.t, p.stage.settle())
		select {
		case err := <-said:
			must(p.t, p.stage.settle())
			return err
		case <-time.After(tickEvery):
		}
	}
}

// receive hands a member a stream from the first.
func (p *play) receive(a *actor, data []byte) error {
	return p.await(func() error { return a.host.ReceiveStream(1, bytes.NewReader(data)) })
}

// TestOnlyASnapshotThatIsNeededIsTaken: none of another era, and none twice.
func TestOnlyASnapshotThatIsNeededIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, a, data := behindASnapshot(t)
		other := slices.Clone(data)
		other[eraShift/8]++
		if p.receive(a, other) == nil {
			t.Fatal("a snapshot of another era is taken")
		}
		must(t, p.receive(a, data))
		if err := p.receive(a, data); !errors.Is(err, errNotNeeded) || a.member.entries.Generation() != 1 {
			t.Errorf("%v\n%s", err, p.status())
		}
	})
}

// TestATermEndsDuringASnapshot: the member takes no second stream meanwhile, keeps nothing of the first, and may write its own snapshots again.
func TestATermEndsDuringASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, a, data := behindASnapshot(t)
		before, err := p.generations(a)
		must(t, err)
		r, w := io.Pipe()
		said := make(chan error, 1)
		go func() { said <- a.host.ReceiveStream(1, r) }()
		must(t, p.await(func() error { _, err := w.Write(data); return err }))
		if err := p.receive(a, data); !errors.Is(err, errBusy) {
			t.Errorf("a second stream: %v", err)
		}
		p.askVote(a, 1, 8)
		must(t, w.Close())
		if err := p.await(func() error { return <-said }); !errors.Is(err, errNotNeeded) || a.member.applier.installing {
			t.Errorf("%v; installing: %v", err, a.member.applier.installing)
		}
		if after, err := p.generations(a); after != before || err != nil {
			t.Errorf("%s%v", after, err)
		}
	})
}

// TestASnapshotThatDoesNotFit is taken once it does. The copy is given up if that frees space.
func TestASnapshotThatDoesNotFit(t *testing.T) {
	for size, givenUp := range map[int64]bool{1: false, cheapBytes: true} {
		synctest.Test(t, func(t *testing.T) {
			p, a, data := behindASnapshot(t)
			a.host.heldBy(theGroup).Store(size)
			a.space.free.Store(0)
			if err := p.receive(a, data); !errors.Is(err, errNoRoom) || a.member.unfit() != givenUp {
				t.Errorf("with %d bytes: %v; damage: %v", size, err, a.member.Damage())
			}
			if !a.host.LacksRoom() {
				t.Error("the host does not tell")
			}
			a.space.free.Store(1 << 40)
			if must(t, p.receive(a, data)); a.host.LacksRoom() {
				t.Error("it still lacks room")
			}
		})
	}
}

// TestAnOwnSnapshotDoesNotUndoAReceivedOne: the machine still has the old state while the new one is being synced.
func TestAnOwnSnapshotDoesNotUndoAReceivedOne(t *testing.T) {
	p, a, _ := behindASnapshot(t)
	a.hang.set(true)
	must(t, p.stage.carryStream(1, 3, 1<<30))
	a.member.applier.snapshot(nil)
	must(t, a.unhang())
	if p.restart(a); a.member.entries.Generation() != 1 {
		t.Error(p.status())
	}
}

// TestALeaderKnowsForHowLongSnapshotsHaveFailed, until one arrives. One failure before a long transfer is no such time.
func TestALeaderKnowsForHowLongSnapshotsHaveFailed(t *testing.T) {
	p, _, _ := behindASnapshot(t)
	s, leader := p.stage, p.stage.actors[1]
	for i, arriving := range []int{1, 1, 1 << 30} {
		must(t, s.carryStream(1, 3, arriving))
		for range 2 * viewTicks {
			must(t, errors.Join(leader.tick(), s.carry(1, 3, 100), s.carry(3, 1, 100)))
		}
		peers := leader.member.view.Load().Peers
		if slices.ContainsFunc(peers, func(p Peer) bool { return p.Failing > 0 }) != (i == 1) {
			t.Errorf("after stream %d: %+v", i, peers)
		}
	}
}

// TestFailedSnapshotsAreForgotten with the leadership, and with the membership: a new attempt begins with a clean record.
func TestFailedSnapshotsAreForgotten(t *testing.T) {
	for name, meanwhile := range map[string]func(*play){
		"another has led": func(p *play) {
			for _, id := range []uint64{2, 1} {
				must(p.t, errors.Join(p.transfer(id), p.run(electionTicks)))
			}
		},
		"it was removed": func(p *play) {
			for _, voters := range [][]uint64{{1, 2}, {1, 2, 3}} {
				must(p.t, errors.Join(p.stage.actors[1].host.Reach(theGroup, voters), p.run(2*viewTicks)))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, _, _ := behindASnapshot(t)
			s, leader := p.stage, p.stage.actors[1]
			failing := func() bool {
				return slices.ContainsFunc(leader.member.view.Load().Peers, func(p Peer) bool { return p.Failing > 0 })
			}
			for !failing() {
				must(t, errors.Join(s.carryStream(1, 3, 1), leader.tick(), s.carry(1, 3, 100), s.carry(3, 1, 100), s.carry(1, 2, 100), s.carry(2, 1, 100)))
			}
			p.cut([]uint64{3}, true)
			if meanwhile(p); len(leader.member.view.Load().Peers) != 2 || failing() {
				t.Errorf("%+v", leader.member.view.Load())
			}
		})
	}
}

// TestAReceivedCopyIsFreedLikeAnyOther, however many dead bytes had to stay in the one that it replaces.
func TestAReceivedCopyIsFreedLikeAnyOther(t *testing.T) {
	p, a, _ := behindASnapshot(t)
	applier := a.member.applier
	applier.deadLeft, applier.bare, a.host.GarbageBytes = 1<<30, true, 1
	must(t, p.stage.carryStream(1, 3, 1<<30))
	a.machine.Live(0, applier.index+1, func(s oplog.Span) { a.member.Account(s.Index, -int64(s.Length)) })
	if !applier.snapshotDue() {
		t.Errorf("%d bytes stay, and none of them live", applier.segments.Bytes)
	}
}

// TestAReceivedSnapshotIsAllThatStays: neither the old copy does, nor what an earlier stream has left, which would count as part of the log.
func TestAReceivedSnapshotIsAllThatStays(t *testing.T) {
	p, a, _ := behindASnapshot(t)
	next, b := a.member.entries.InGeneration(1), a.store.NewBatch()
	next.AppendTo(b, &entries.Entry{Index: 1000, Term: 1})
	a.store.CommitAndWait(b)
	must(t, p.stage.carryStream(1, 3, 1<<30))
	if stored, err := p.generations(a); err != nil || strings.Contains(stored, "generation 0") {
		t.Errorf("%s%v", stored, err)
	}
	if p.restart(a); a.member.entries.Generation() != 1 || a.member.log.last > p.stage.actors[1].member.log.last {
		t.Error(p.status())
	}
}

// TestARenewalEndsWhenItsCopyIsReplaced: the new one may have the old bytes, so the pass must not count as done.
func TestARenewalEndsWhenItsCopyIsReplaced(t *testing.T) {
	p, a, _ := behindASnapshot(t)
	var results []error
	done := func(err error) { results = append(results, err) }
	begun := &renewal{in: a.member.applier.entries, done: done}
	a.hang.set(true)
	must(t, p.stage.carryStream(1, 3, 1<<30))
	must(t, errors.Join(a.member.Renew(func([]byte) bool { return false }, done), p.stage.settle(), a.unhang()))
	if a.member.applier.renew(begun); !slices.Equal(results, []error{errRenewal, errRenewal}) {
		t.Errorf("during the replacement, and after it: %v", results)
	}
}
