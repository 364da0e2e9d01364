package session

import (
	"sync/atomic"
	"time"
)

// silentIntervals is after how many heartbeat intervals without a byte a client is given up.
const silentIntervals = 3

// silentTooLong counts the time since began as silence, and tells whether the client is given up for that.
func (r *reader) silentTooLong(began time.Time) bool {
	r.silence += time.Since(began)
	if r.heartbeat == 0 || r.silence < silentIntervals*r.heartbeat {
		return false
	}
	r.logger.Warn().Dur("heartbeat", r.heartbeat).Msg("missed heartbeats from client")
	return true
}

// signs is what changes as long as a client reads or sends anything.
type signs struct {
	writing bool // the writer waits for the socket
	writes  uint64
	unread  int
}

func (s *Session) signs() signs {
	now := signs{writing: s.conn.writing.Load(), writes: s.conn.writes.Load()}
	if s.env.Unread != nil {
		now.unread = s.env.Unread(s.conn.Conn)
	}
	return now
}

// awaitWriter calls wait, which waits for the writer. That may wait for a client that is frozen, whose heartbeats nobody would miss meanwhile: so a
// client that neither reads nor sends for as long is given up.
func (r *reader) awaitWriter(wait func()) {
	if r.heartbeat == 0 {
		wait()
		return
	}
	var over atomic.Bool
	interval := r.heartbeat
	first := time.AfterFunc(interval, func() { r.watch(interval, &over) })
	wait()
	first.Stop()
	over.Store(true)
}

// watch looks at the client once an interval, until the wait is over.
func (s *Session) watch(interval time.Duration, over *atomic.Bool) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for last, still := s.signs(), 0; still < silentIntervals; still++ {
		select {
		case <-ticker.C:
		case <-s.torn:
			return
		}
		if over.Load() {
			return
		}
		if now := s.signs(); now != last || !now.writing {
			last, still = now, -1
		}
	}
	s.logger.Warn().Dur("heartbeat", interval).Msg("missed heartbeats from client, which reads nothing either")
	s.Abort()
}
