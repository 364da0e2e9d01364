package raftlog

import (
	"sync/atomic"

	"github.com/warrenmq/warren/store/oplog"
)

// logTime is the time that entries are stamped with. It advances at the pace of the local clock, from the time of the newest entry. It
// never goes back, whatever the members' clocks show, and whichever member leads. owner: the worker, except for now
type logTime struct {
	clock func() int64
	last  int64        // of the newest entry
	skew  atomic.Int64 // added to the clock to continue from last
	told  bool         // a leader's heartbeat has supplied the time
	used  bool         // this member has stamped an entry
	doubt int64        // the clock's time until which heartbeats count as delayed; 0: the last one did not
}

// known reports whether this member has had the group's time since it started.
func (t *logTime) known() bool { return t.told || t.used }

// begin continues from the newest entry of an earlier life.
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
	t.last, t.used, t.doubt = now, true, 0
	return now
}

// follow tracks an entry that another member has stamped. If this member becomes leader, log time continues from there, or from the time in
// a leader's heartbeat, since the entry may be old.
func (t *logTime) follow(data []byte) {
	if stamped, ok := oplog.EntryTime(data); ok {
		t.last = stamped
		if !t.known() || stamped > t.now() {
			t.skew.Store(stamped - t.clock())
		}
	}
}

// hear tracks the time in a leader's heartbeat, which arrives even when no entries do. Heartbeats of the first release carry no time: 0.
func (t *logTime) hear(now int64) {
	if now != 0 && !t.delayed(now) {
		t.told, t.doubt = true, 0
		t.skew.Store(now - t.clock())
	}
}

const (
	skewMostMs = 1000 // how far a member's time may be ahead of that in a message
	burstMs    = 1000 // how long a member that was frozen needs for the messages that have waited
)

// delayed reports whether a heartbeat seems to have waited, as for a frozen member. If its leader has died since, no later one would correct
// the time. If such heartbeats keep coming, the leader's time is really earlier.
func (t *logTime) delayed(sent int64) bool {
	if !t.known() || t.now()-sent <= skewMostMs {
		return false
	}
	if t.doubt == 0 {
		t.doubt = t.clock() + burstMs
	}
	return t.clock() < t.doubt
}

// hearVote tracks the time in a vote, if this member has had only its own clock to go by since it started. The earlier time holds, so that
// one clock that is ahead expires nothing. Votes of the first release carry no time: 0.
func (t *logTime) hearVote(now int64) {
	if now != 0 && !t.known() && t.now()-now > skewMostMs {
		t.skew.Store(max(now, t.last) - t.clock())
	}
}

// catchUp continues from the newest entry of a snapshot, whose age is unknown.
func (t *logTime) catchUp(last int64) {
	switch {
	case t.told:
		t.last = max(t.last, last)
	case last > t.last:
		t.begin(last)
	}
}

// now returns the time that the next entry would be stamped with, unless the clock was just set back. From any goroutine.
func (t *logTime) now() int64 { return t.clock() + t.skew.Load() }
