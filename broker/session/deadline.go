package session

import (
	"time"

	"github.com/warrenmq/warren/broker/message"
)

// idleTime is how long a connection without input keeps the read buffer, and the routes, that a burst has left: at most this, and at least half of it.
const idleTime = 3 * time.Second

// armDeadline sets the read deadline. It keeps one that is a little early; if that fires, it is set again.
func (r *reader) armDeadline(now time.Time) {
	due, slack := time.Time{}, r.heartbeat/4
	if r.heartbeat > 0 {
		due = now.Add(silentIntervals*r.heartbeat - r.silence)
	}
	switch {
	case r.bodies.claimed > 0:
		due, r.armed = now.Add(bodyStall), false // regardless of the client's heartbeat
	case (r.in.oversized() || r.publisher.Large()) && (due.IsZero() || due.Sub(now) > idleTime):
		due, slack = now.Add(idleTime), idleTime/2
	}
	if early := due.Sub(r.deadline); r.armed && 0 <= early && early <= slack {
		return
	}
	r.armed, r.deadline = true, due
	_ = r.conn.SetReadDeadline(due)
}

// shrinkIfIdle gives a grown buffer up, if a read has waited in vain since began. The last messages still point into it.
func (r *reader) shrinkIfIdle(began time.Time) {
	if time.Since(began) < idleTime/2 || !r.in.oversized() || len(r.in.bytes()) > 0 {
		return
	}
	r.in.drop()
	r.message = message.Message{}
	for _, c := range r.channels {
		if c.content.stage == idle {
			c.content = content{}
		}
	}
}
