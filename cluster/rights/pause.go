package rights

import "time"

// detectPause records that the node was frozen if it has not asked for longer than Lasts. That time does not count as being refused, nor
// does the time that it takes to rejoin.
func (r *Rights) detectPause(now time.Duration) {
	paused := now-r.round.asked > Lasts
	if paused || r.rejoins > 0 {
		r.awake = now
	}
	if paused && r.round.number > 0 {
		r.thawed = now
	}
}

// pausedLong reports whether the node has not asked for so long that it has to rejoin.
func (r *Rights) pausedLong(now time.Duration) bool {
	return r.Rejoin != nil && r.round.number > 0 && now-r.round.asked > max(r.LongPause, Lasts)
}

func (r *Rights) rejoined() {
	r.mu.Lock()
	r.detectPause(r.Now())
	r.rejoins--
	r.mu.Unlock()
	r.Again()
}

// Thawed reports whether the node was frozen for about Lasts or longer, and resumed less than within ago.
func (r *Rights) Thawed(within time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.Now()
	r.detectPause(now)
	return r.thawed != 0 && now-r.thawed < within
}
