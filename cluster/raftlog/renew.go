package raftlog

import (
	"cmp"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// renewal is a pass over the log that rewrites live bytes. Each member does its own: the indexes and terms that raft compares, and the
// addresses, do not change.
type renewal struct {
	in       *entries.Store
	segments []entries.Segment // remaining
	last     uint64            // index of the last entry to visit
	change   func([]byte) bool
	done     func(error)
	skipped  error // why the first unreadable entry was skipped
}

const (
	// renewRound is about how many bytes of the log are processed between two tasks of the applier.
	renewRound = 1 << 20
	// renewRest: the pause after a round is this many times the round's duration, up to renewRestMost: a disk or the process may have hung.
	renewRest     = 4
	renewRestMost = 10 * time.Second
)

var errRenewal = errors.New("another member has sent everything anew")

// Renew implements oplog.Renewer.
func (m *member) Renew(change func([]byte) bool, done func(error)) error {
	return m.Do(func() {
		a := m.applier
		a.renew(&renewal{in: a.entries, segments: a.segments.Snapshot(), last: a.index, change: change, done: done})
	})
}

// renew does one round, and schedules the next.
func (a *applier) renew(r *renewal) {
	switch {
	case a.installing || a.entries != r.in:
		r.done(errRenewal)
		return
	case len(r.segments) == 0:
		r.done(r.skipped)
		return
	}
	began := time.Now()
	n, bytes := 0, int64(0)
	for n < len(r.segments) && (n == 0 || bytes+r.segments[n].Weight() <= renewRound) {
		bytes += r.segments[n].Weight()
		n++
	}
	round := r.segments[:n]
	r.segments = r.segments[n:]
	if err := a.renewAll(round[0].First, min(round[n-1].Last, r.last), r); err != nil {
		r.done(err)
		return
	}
	h, rest := a.member.host, min(renewRest*time.Since(began), renewRestMost)
	h.running.Go(func() { // the group serves meanwhile
		h.Store.MakeRoom()
		time.AfterFunc(rest, func() {
			if a.member.Do(func() { a.renew(r) }) != nil {
				r.done(oplog.ErrClosed)
			}
		})
	})
}

// renewAll rewrites the live bytes of the entries from..to, except for unreadable ones. Like packing, it writes before the old bytes are
// freed, and leaves the store's reserve.
func (a *applier) renewAll(from, to uint64, r *renewal) error {
	live := map[uint64][]oplog.Span{}
	a.machine.Live(from, to+1, func(s oplog.Span) { live[s.Index] = append(live[s.Index], s) })
	b, disk := a.entries.NewBatch(), a.member.host.Store
	for index, spans := range live {
		switch _, err := a.entries.RenewTo(b, index, spans, r.change); {
		case err == nil, errors.Is(err, pebble.ErrNotFound): // an absent entry has nothing to rewrite
		case errors.Is(err, entries.ErrDamaged), errors.Is(err, oplog.ErrGone):
			r.skipped = cmp.Or(r.skipped, err)
		default:
			b.Close()
			return err
		}
	}
	if b.Empty() {
		b.Close()
		return nil
	}
	if 2*uint64(b.Len()) > disk.Spare() { // copies count twice, like an intake
		b.Close()
		return errNoRoom
	}
	a.cache.forget(from, to)
	disk.CommitAndWait(b) // the broker does not repeat a finished pass after a crash
	a.reclaim()
	return nil
}
