package raftlog

import (
	"runtime"
	"slices"

	"github.com/warrenmq/warren/store/oplog"
)

// coalescer makes a worker's rounds larger while many sessions use its groups. Go runs a newly woken goroutine ahead of those that are
// already runnable, so one session's batch would form a round by itself although others are about to add theirs. Each round costs its
// consumers a write. owner: worker
type coalescer struct {
	recent [4]uint64 // recent sessions: with no more than these, yielding gains nothing
	next   int       // next slot in recent
	rounds int       // remaining rounds in which to yield
}

// coalesceRounds is for how many rounds the worker yields after it has seen a session that is not in recent.
const coalesceRounds = 16

// note records the sessions of a round's batches.
func (c *coalescer) note(batches []oplog.Batch) {
	for i := range batches {
		if session := batches[i].From.Session; !slices.Contains(c.recent[:], session) {
			c.recent[c.next], c.next, c.rounds = session, (c.next+1)%len(c.recent), coalesceRounds
		}
	}
}

// yield is called before a round. While many sessions are active, it lets runnable goroutines go first, and returns true.
func (c *coalescer) yield() bool {
	if c.rounds == 0 {
		return false
	}
	c.rounds--
	runtime.Gosched()
	return true
}
