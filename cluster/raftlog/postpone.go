package raftlog

import (
	"time"

	"github.com/warrenmq/warren/store/entries"
)

// A backlog that leaves in another order than it came makes all its segments sparse at once. Packing would copy it again for every eighth
// that dies, although the rest is about to die too. So packing is postponed while a backlog drains fast, and the log does not grow.
const (
	// postponeSegments: packing must have the size of this many segments to copy.
	postponeSegments = 2 * roundSegments
	// A backlog drains fast if it loses 1/drainShare of its bytes in each drainPeriod: it would be gone in about half an hour.
	drainPeriod = 2 * time.Second
	drainShare  = 1024
	// growthShare: the log may grow by this fraction of the tolerated dead bytes, since it keeps the newest acknowledgements.
	growthShare = 4
)

// postponement is the state of postponed packing. owner: applier
type postponement struct {
	peak    int64 // the most live bytes since packing last began
	ceiling int64 // the size of the log at which the postponement ends; 0: there is none
	watched bool  // watchDrain has set its timer
}

// postponesPacking reports whether sparse segments are left as they are for now.
func (a *applier) postponesPacking(sparse []entries.Segment) bool {
	p, copies := &a.postponed, needed(sparse)
	if copies == 0 {
		return false
	}
	if p.ceiling == 0 && copies >= postponeSegments*a.member.host.SegmentBytes && a.segments.Needed <= p.peak-a.slack()/2 {
		p.ceiling = a.segments.Bytes + a.slack()/growthShare
	}
	if a.short || a.segments.Bytes > p.ceiling || a.member.host.Store.Spare() < uint64(a.segments.Bytes) {
		p.peak, p.ceiling = 0, 0
		return false
	}
	if !p.watched {
		a.watchDrain()
	}
	return true
}

// watchDrain ends the postponement when the backlog no longer drains fast.
func (a *applier) watchDrain() {
	p, before := &a.postponed, a.segments.Needed
	p.watched = true
	a.member.host.soon(drainPeriod, func() {
		_ = a.member.Do(func() { // fails only if it is being closed
			switch p.watched = false; {
			case p.ceiling == 0:
			case a.compacting() || before-a.segments.Needed > before/drainShare:
				a.watchDrain()
			default:
				p.peak, p.ceiling = 0, 0
				a.compactNow()
			}
		})
	})
}
