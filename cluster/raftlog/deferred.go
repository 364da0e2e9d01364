package raftlog

import (
	"sync"
	"time"
)

// deferTime is how long deferrable batches wait for a sync that they can share: at least this long, and at most twice as long.
const deferTime = 5 * time.Millisecond

// deferred holds a worker's members that have only deferrable batches waiting, or unsynced early entries. The worker includes them in the
// next sync of any member; if none comes, a timer submits them. The timer is not reset for each batch, because that wakes a thread.
type deferred struct {
	mu      sync.Mutex
	members []*member
	timed   bool // the timer runs
	taken   bool // the members that it was set for have been taken since
}

// add registers a member that waits for a sync.
func (d *deferred) add(m *member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.members = append(d.members, m)
	if !d.timed {
		d.setTimer()
	}
}

// take removes and returns the waiting members.
func (d *deferred) take() []*member {
	d.mu.Lock()
	defer d.mu.Unlock()
	members := d.members
	d.members, d.taken = nil, true
	return members
}

func (d *deferred) setTimer() {
	d.timed, d.taken = true, false
	time.AfterFunc(deferTime, func() {
		for _, m := range d.overdue() {
			m.endDeferral()
		}
	})
}

// endDeferral has the waiting batches proposed, and the early entries synced.
func (m *member) endDeferral() {
	m.makeDue()
	m.early.overdue.Store(true)
	m.worker.markDirty(m)
}

// overdue returns the members if the first of them has waited since the timer was set. Otherwise they get another period.
func (d *deferred) overdue() (members []*member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.taken && len(d.members) > 0 {
		d.setTimer()
		return nil
	}
	members, d.members, d.timed = d.members, nil, false
	return members
}
