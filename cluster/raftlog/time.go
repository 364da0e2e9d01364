package raftlog

import (
	"sync/atomic"

	"github.com/warrenmq/warren/store/oplog"
)

// logTime is the time that entries are stamped with: the clock's pace, from where the newest entry left it. It never goes
// back, whatever the clocks of the members say, and whoever leads. owner: the worker, but for now
type logTime struct {
	clock func() int64
	last  int64        // of the newest entry
	skew  atomic.Int64 // what the clock lacks to go on from last
	told  bool         // a leader has said what time it is
}

// begin goes on from the newest entry of an earlier life.
func (t *logTime) begin(last int64) {
	t.last = last
	t.skew.Store(max(last-t.clock(), 0))
}

// stamp returns the time of a new entry.
func (t *logTime) stamp() int64 {
	now := t.now()
	if now < t.last {
		t.skew.Add(t.last - now)
		now = t.last
	}
	t.last = now
	return now
}

// follow goes along with an entry that another member has stamped: should this one lead, log time goes on from there, or from
// what a leader has said: the entry may be old.
func (t *logTime) follow(data []byte) {
	if stamped, ok := oplog.EntryTime(data); ok {
		t.last = stamped
		if !t.told || stamped > t.now() {
			t.skew.Store(stamped - t.clock())
		}
	}
}

// hear goes along with the time in a leader's heartbeat, which comes also when no entry does. Those of the first release have none: 0.
func (t *logTime) hear(now int64) {
	if now != 0 {
		t.told = true
		t.skew.Store(now - t.clock())
	}
}

// catchUp goes on from the newest entry of a snapshot, of which nobody knows when it came.
func (t *logTime) catchUp(last int64) {
	switch {
	case t.told:
		t.last = max(t.last, last)
	case last > t.last:
		t.begin(last)
	}
}

// now is what the next entry would be stamped with, but for a clock that was just set back. From any goroutine.
func (t *logTime) now() int64 { return t.clock() + t.skew.Load() }
