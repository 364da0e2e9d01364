package raftlog

import (
	"runtime"
	"slices"

	"github.com/warrenmq/warren/store/oplog"
)

// crowd makes the rounds of a worker larger while many sessions use its groups. Go runs a goroutine that is woken ahead of those that wait, so the
// batch of one session would be a round by itself though others are about to add theirs; and each round costs its consumers a write.
// owner: worker
type crowd struct {
	recent [4]uint64 // sessions that had batches: with no more than these, nobody is worth waiting for
	next   int       // place in recent
	rounds int       // for which it is still a crowd
}

// crowdRounds is how many rounds a crowd lasts behind the last session that was new.
const crowdRounds = 16

// note takes the batches of a round.
func (c *crowd) note(batches []oplog.Batch) {
	for i := range batches {
		if session := batches[i].From.Session; !slices.Contains(c.recent[:], session) {
			c.recent[c.next], c.next, c.rounds = session, (c.next+1)%len(c.recent), crowdRounds
		}
	}
}

// yield comes before a round. In a crowd it lets the goroutines that are ready run first, and gives true.
func (c *crowd) yield() bool {
	if c.rounds == 0 {
		return false
	}
	c.rounds--
	runtime.Gosched()
	return true
}
