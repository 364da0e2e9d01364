package session

import (
	"sync/atomic"
	"time"
)

// silentIntervals is the number of heartbeat intervals without input after which a client is considered dead.
const silentIntervals = 3

// silentTooLong adds the time since began to the silence, and reports whether the client is considered dead.
func (r *reader) silentTooLong(began time.Time) bool {
	r.silence += time.Since(began)
	if r.env.Heard != nil { // a read returns nothing until a TLS record is complete
		r.silence = min(r.silence, time.Since(r.env.Heard(r.conn.Conn)))
	}
	if r.heartbeat == 0 || r.silence < silentIntervals*r.heartbeat {
		return false
	}
	r.logger.Warn().Dur("heartbeat", r.heartbeat).Msg("missed heartbeats from client")
	return true
}

// clientActivity holds values that change as long as a client reads or sends anything.
type clientActivity struct {
	writing bool // the writer is blocked on the socket
	writes  uint64
	unread  int
}

func (s *Session) activity() clientActivity {
	now := clientActivity{writing: s.conn.writing.Load(), writes: s.conn.writes.Load()}
	if s.env.Unread != nil {
		now.unread = s.env.Unread(s.conn.Conn)
	}
	return now
}

// awaitWriter calls wait, which blocks on the writer. The writer may in turn be blocked on a frozen client, whose missed heartbeats would
// go unnoticed meanwhile. So a client that neither reads nor sends for silentIntervals is disconnected.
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

// watch checks the client's activity once per interval, until the wait is over.
func (s *Session) watch(interval time.Duration, over *atomic.Bool) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for last, still := s.activity(), 0; still < silentIntervals; still++ {
		select {
		case <-ticker.C:
		case <-s.torn:
			return
		}
		if over.Load() {
			return
		}
		if now := s.activity(); now != last || !now.writing {
			last, still = now, -1
		}
	}
	s.logger.Warn().Dur("heartbeat", interval).Msg("missed heartbeats from client, which reads nothing either")
	s.Abort()
}

// heartbeatSteps is the number of moments in an interval at which heartbeats leave. Fewer would make long bursts of very many connections.
const heartbeatSteps = 128

// firstStep is the origin of these moments, the same for all connections.
var firstStep = time.Now()

// heartbeatDue returns when a heartbeat follows a write: at the last step within the interval. Waking a thread costs more than
// writing a heartbeat, so idle connections share their wake-ups.
func heartbeatDue(wrote time.Time, interval time.Duration) time.Time {
	return wrote.Add(interval - wrote.Sub(firstStep)%(interval/heartbeatSteps))
}
