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
	case r.holdsSpare() && (due.IsZero() || due.Sub(now) > idleTime):
		due, slack = now.Add(idleTime), idleTime/2
	}
	if early := due.Sub(r.deadline); r.armed && 0 <= early && early <= slack {
		return
	}
	r.armed, r.deadline = true, due
	_ = r.conn.SetReadDeadline(due)
}

// holdsSpare reports whether the connection has memory to give up when it is idle. Routes keep their whole Catalog alive, and without
// heartbeats nothing else would release an outdated one.
func (r *reader) holdsSpare() bool {
	return r.in.oversized() || r.publisher.Large() || r.heartbeat == 0 && r.publisher.Caches()
}

// shrinkIfIdle gives the routes and a grown buffer up, if a read has waited in vain since began. The last messages still point into the buffer.
func (r *reader) shrinkIfIdle(began time.Time) {
	if time.Since(began) < idleTime/2 {
		return
	}
	r.publisher.Forget()
	if !r.in.oversized() || len(r.in.bytes()) > 0 {
		return
	}
	r.in.drop()
	r.message, r.orders = message.Message{}, append([]order(nil), r.orders...)
	for _, c := range r.channels {
		if c.content.stage == idle {
			c.content = content{}
		}
	}
}
