package raftlog

import (
	"testing"

	"github.com/warrenmq/warren/store/oplog"
)

// TestOnlyACrowdIsWaitedFor: a few sessions pay nothing for it, also behind a crowd.
func TestOnlyACrowdIsWaitedFor(t *testing.T) {
	var c coalescer
	yields := func(sessions uint64) (times int) {
		for round := range uint64(1000) {
			c.note([]oplog.Batch{{From: oplog.Origin{Session: 1 + round%sessions}}})
			if c.yield() && round >= 100 {
				times++
			}
		}
		return times
	}
	for _, step := range []struct {
		sessions uint64
		want     int
	}{{2, 0}, {100, 900}, {4, 0}, {5, 900}, {1, 0}} {
		if got := yields(step.sessions); got != step.want {
			t.Errorf("with %d sessions the worker yields in %d of 900 rounds, want %d", step.sessions, got, step.want)
		}
	}
}
