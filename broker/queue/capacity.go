package queue

import "math"

// halfLifeMs is the age at which a moment counts half in a queue's consumer capacity.
const halfLifeMs = 2000

// waitShare is a moving average of the time in which messages have waited for a queue's consumers. Nothing acts on it, and no snapshot has it.
type waitShare struct {
	since   int64
	share   float32 // of the time before since
	waiting bool    // from since on
}

// shareAt returns the average at the time now, given whether messages have waited since the last change.
func (w *waitShare) shareAt(now int64, waiting bool) float64 {
	current := 0.0
	if waiting {
		current = 1
	}
	if now <= w.since {
		return float64(w.share)
	}
	return current + (float64(w.share)-current)*math.Exp2(float64(w.since-now)/halfLifeMs)
}

// noteWaits follows a checkout: messages that are still ready wait for a consumer to have room.
func (q *queue) noteWaits(now int64) {
	switch w, waiting := q.waits, q.ready > 0; {
	case len(q.consumers) == 0:
		q.waits = nil
	case w == nil && waiting:
		q.waits = &waitShare{since: now, waiting: true}
	case w != nil && w.waiting != waiting:
		*w = waitShare{since: now, share: float32(w.shareAt(now, w.waiting)), waiting: waiting}
	}
}

// capacity returns the share of the last seconds in which no message has waited for a consumer. It is 0 without consumers.
func (s *Set) capacity(q *queue) float64 {
	switch {
	case len(q.consumers) == 0, q.waits == nil && q.ready > 0:
		return 0
	case q.waits == nil:
		return 1
	}
	now := s.now
	if s.Now != nil {
		now = s.Now() - s.skipped
	}
	const precision = 1000 // so that it reaches 0 and 1
	return math.Round((1-q.waits.shareAt(now, q.ready > 0))*precision) / precision
}
