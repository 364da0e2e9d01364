package raftlog

import (
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// A compaction packs its sparse segments in rounds, and the group serves between them.
const (
	// Between two tasks of the applier, the size of one to roundSegments segments is copied. Each round walks the whole machine for live
	// spans, so between these bounds a round is as large as the machine's state.
	roundSegments = 8
	// errorShare: a round may copy 1/errorShare more than was planned.
	errorShare = 4
	// packPause is how long a round waits if those of other groups take all the room.
	packPause = 20 * time.Millisecond
)

// pack begins a round. If the store must first make room, the group goes on serving meanwhile.
func (a *applier) pack(index uint64, in *entries.Store) {
	h := a.member.host
	if !a.hasToPack() || !h.Store.ShortOfRoom() {
		a.packRound(index, in)
		return
	}
	h.running.Go(func() {
		h.Store.MakeRoom()
		a.do(func() { a.packRound(index, in) })
	})
}

func (a *applier) hasToPack() bool { return len(a.sparse) > 0 && !a.ending && !a.installing }

// packRound does one round, and queues the next after the waiting tasks. It ends early if the disk has no space for the copies.
func (a *applier) packRound(index uint64, in *entries.Store) {
	if a.entries != in {
		return
	}
	h := a.member.host
	if !a.hasToPack() || h.Store.Spare() == 0 {
		a.segments.Join(index)
		a.deadLeft = min(a.segments.Dead(), max(a.deadSeen, 0))
		a.bare = a.short && len(a.sparse) == 0
		a.sparse, a.packing, a.short = nil, false, false
		a.reclaim()
		if !a.ending && a.snapshotDue() { // no further entry may come to have it taken
			a.snapshot(nil)
		}
		return
	}
	n, bytes, most := 0, int64(0), min(max(a.state, h.SegmentBytes), roundSegments*h.SegmentBytes)
	for n < len(a.sparse) && (n == 0 || bytes+a.sparse[n].Needed() <= most) {
		bytes += a.sparse[n].Needed()
		n++
	}
	all := h.copying.Add(bytes)
	defer h.copying.Add(-bytes)
	if all > bytes && uint64(2*all) > h.Store.Spare() { // copies count twice, like an intake
		h.soon(packPause, func() { a.do(func() { a.pack(index, in) }) })
		return
	}
	round := a.sparse[:n]
	a.sparse = a.sparse[n:]
	before := a.segments.Dead()
	a.packAsPlanned(round)
	a.deadSeen -= before - a.segments.Dead()
	a.do(func() { a.pack(index, in) })
}

// packAsPlanned packs the segments of a round, unless they need much more than was estimated, as when one queue of a fanout has kept what
// the others have consumed. Then those that are still sparse return to the list, with their true sizes.
func (a *applier) packAsPlanned(round []entries.Segment) {
	planned, live := needed(round), a.liveSpans(round)
	for i := range round {
		round[i] = a.segments.Measure(round[i].First, live[i])
	}
	if needed(round) > planned+planned/errorShare {
		a.sparse = slices.Concat(slices.DeleteFunc(round, func(g entries.Segment) bool { return !g.WorthPacking() }), a.sparse)
		return
	}
	if err := a.packAll(round, live); err != nil {
		a.member.damaged(err)
		a.packEach(round, live)
	}
}

// needed adds up what segments are estimated to keep when they are packed.
func needed(list []entries.Segment) (bytes int64) {
	for i := range list {
		bytes += list[i].Needed()
	}
	return bytes
}

// liveSpans asks the machine for the live spans of each segment, in one walk.
func (a *applier) liveSpans(round []entries.Segment) [][]oplog.Span {
	live := make([][]oplog.Span, len(round))
	a.machine.Live(round[0].First, round[len(round)-1].Last+1, func(s oplog.Span) {
		i := sort.Search(len(round), func(i int) bool { return round[i].Last >= s.Index })
		if i < len(round) && round[i].First <= s.Index {
			live[i] = append(live[i], s)
		}
	})
	return live
}

// packEach packs segments one by one, and skips those that cannot be read completely.
func (a *applier) packEach(round []entries.Segment, live [][]oplog.Span) {
	for i := range round {
		if err := a.packAll(round[i:i+1], live[i:i+1]); err != nil {
			a.segments.Leave(round[i].First)
		}
	}
}

var errUnaccounted = errors.New("raftlog: a segment has live bytes outside its live spans")

// addsUp reports whether spans have all the live bytes of a segment. They are counted independently, and packing keeps nothing else.
func addsUp(g *entries.Segment, spans []oplog.Span) bool {
	bytes := int64(0)
	for _, s := range spans {
		bytes += int64(s.Length)
	}
	return bytes >= g.Live()
}

// packAll packs segments, in one write.
func (a *applier) packAll(round []entries.Segment, live [][]oplog.Span) error {
	b := a.entries.NewBatch()
	left := make([]int64, len(round))
	for i := range round {
		if !addsUp(&round[i], live[i]) {
			a.member.logger.Error().Uint64("first", round[i].First).Uint64("last", round[i].Last).Msg("entries are not packed, because their live bytes do not add up: please report this")
			return errUnaccounted
		}
		var err error
		a.reads.mark()
		left[i], err = a.entries.PackTo(b, round[i].First, round[i].Last, live[i])
		if a.reads.mark(); err != nil {
			return err
		}
	}
	a.member.host.Store.CommitLazily(b)
	for i := range round {
		a.segments.Packed(round[i].First, left[i])
	}
	return nil
}
