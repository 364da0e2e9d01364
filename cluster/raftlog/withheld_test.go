package raftlog

import (
	"bytes"
	"slices"
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// TestLongEntriesReachEveryMember of a group that grows from one while they are proposed, several in a round and short ones between them.
func TestLongEntriesReachEveryMember(t *testing.T) {
	seeded(t, 1)
	s := newStage(Options{}, newHistory())
	defer func() { must(t, s.end()) }()
	p, first := &play{t: t, stage: s}, s.add(1, []uint64{1})
	must(t, first.start())
	var proposed [][]byte
	for round := range 12 {
		if round == 2 {
			must(t, s.add(2, nil).start())
			must(t, s.add(3, nil).start())
			must(t, first.host.Reach(theGroup, []uint64{1, 2, 3}))
		}
		for _, size := range []int{entryMax, 1, entryMax, withholdFrom} {
			proposed = append(proposed, bytes.Repeat([]byte{byte(len(proposed))}, size))
			must(t, first.member.Propose(oplog.Batch{From: oplog.Origin{Session: 1, Seq: uint64(len(proposed))}, Data: proposed[len(proposed)-1]}))
		}
		must(t, p.run(1))
	}
	must(t, p.run(100))
	for id, a := range s.actors {
		var stored [][]byte
		for index := range a.member.log.last {
			e, _ := a.member.entries.Get(index + 1) // a joining member lacks those that its snapshot covers
			if parsed, err := oplog.ParseEntry(e.Index, e.Data, nil); err == nil {
				for _, b := range parsed.Batches {
					stored = append(stored, b.Data)
				}
			}
		}
		lacks := len(proposed) - len(stored)
		if lacks > 0 && id == 1 || lacks > len(proposed)/4 || !slices.EqualFunc(stored, proposed[lacks:], bytes.Equal) {
			t.Errorf("member %d has %d of %d batches, or others\n%s", id, len(stored), len(proposed), p.status())
		}
	}
}
