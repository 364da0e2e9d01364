package raftlog

import (
	"slices"
	"sync/atomic"
	"time"
)

// diskWatch knows whether the disk answers. owner: worker, but for ended
//
// A leader whose disk hangs still hears the others, and could lead for ever without ever having anything itself: so it sends
// no heartbeats for as long as a write is not on the disk for an election's time, and hands over to whoever has the log. Nor
// does a member whose disk hangs seek to lead.
type diskWatch struct {
	ended   atomic.Uint64 // writes
	seen    uint64        // of these
	began   []uint64      // at which tick those began that have not ended as far as was seen
	now     uint64        // tick
	stalled bool
	quiet   uint64 // until which tick the log is not told again
}

// quietTicks is how often the log hears of a disk that stalls, at most.
const quietTicks = uint64(time.Minute / tickEvery)

// begin notes a write.
func (d *diskWatch) begin() {
	d.forgetEnded() // on a broker that is alone nothing ticks
	d.began = append(d.began, d.now)
}

// tick lets time pass.
func (d *diskWatch) tick(now uint64) {
	d.now = now
	d.forgetEnded()
	d.stalled = len(d.began) > 0 && now-d.began[0] >= electionTicks
}

// toTell tells whether the log is to say now that the disk stalls.
func (d *diskWatch) toTell() bool {
	if !d.stalled || d.now < d.quiet {
		return false
	}
	d.quiet = d.now + quietTicks
	return true
}

func (d *diskWatch) forgetEnded() {
	ended := d.ended.Load()
	d.began = slices.Delete(d.began, 0, int(ended-d.seen))
	d.seen = ended
}

// outstanding is how many writes have not ended.
func (d *diskWatch) outstanding() int { return len(d.began) - int(d.ended.Load()-d.seen) }
