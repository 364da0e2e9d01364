package queue

// Log time does not follow a system clock that jumps ahead, nor does it pass while the machine is suspended. It catches up at the next
// start, which would look like downtime and expire what was published since. So timers run on the machine's own time, Set.now: log time
// without these leaps. All times in queues and runs are of this kind.

// Lag records by how many milliseconds the system clock is ahead of log time. From format.V3 on.
type Lag struct{ Ms int64 }

// Restarted takes the place of Began if a Lag is recorded and log time has since caught up with the system clock. From format.V3 on.
type Restarted struct{}

func (l *Lag) apply(s *Set)     { s.lag = max(l.Ms, 0) }
func (*Restarted) apply(s *Set) { s.woken = 0 }

// Lag returns the recorded lag.
func (s *Set) Lag() int64 { return s.lag }

// skipLag leaves the lag out of the time that passes until the log time at. The clock may have been set back again meanwhile.
func (s *Set) skipLag(at int64) {
	s.skipped += min(s.lag, max(at-s.logTime(), 0))
	s.lag = 0
}

// logTime returns the log time of the entry being applied.
func (s *Set) logTime() int64 { return s.now + s.skipped }

// fromSystemTime converts a time that a client names. Times before a suspension come out too early, so a reader of a stream misses nothing.
func (s *Set) fromSystemTime(ms int64) int64 { return max(ms, 0) - s.lag - s.skipped }
