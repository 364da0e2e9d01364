package raftlog

import (
	"io"
	"maps"
	"slices"
)

// The state of a group with millions of messages takes more of the disk than the store's reserve, and a new snapshot is written before the
// old one is freed. So the disk alarm leaves room for one (Host.SnapshotRoom). If that room is gone nevertheless, the snapshot is put off:
// the log behind the old one has all that it would have.
const (
	// snapshotCopies: a snapshot passes through the store's log, and so counts twice, like an intake.
	snapshotCopies = 2
	// ampleRoom is more than a state grows by between two snapshots. With less free space, it is measured before it is written.
	ampleRoom = 1 << 30
	// After a snapshot that did not fit, the next attempt waits for retryMs, and for retryShare times as long as the measuring took.
	retryMs    = 1000
	retryShare = 10
)

// SnapshotRoom returns the disk space that the largest group needs for its next snapshot, and for the acknowledgements that make it due.
func (h *Host) SnapshotRoom() uint64 {
	most := int64(0)
	for _, m := range h.openMembers() {
		most = max(most, m.applier.progress.state.Load())
	}
	return uint64((snapshotCopies + 1) * most)
}

func (h *Host) openMembers() []*member {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.open))
}

// reserveRoom reports whether a snapshot fits on the disk. If so, the caller subtracts reserved from Host.copying once it is written. A small
// snapshot always fits, since no space is freed without one.
func (a *applier) reserveRoom() (reserved int64, fits bool) {
	h := a.member.host
	if all := h.copying.Add(a.state); h.Store.Spare() >= uint64(ampleRoom+snapshotCopies*all) {
		return a.state, true
	}
	began := h.Clock()
	size := a.measureState()
	if all := h.copying.Add(size - a.state); size <= cheapBytes || h.Store.SpareAtMost() >= uint64(snapshotCopies*all) {
		return size, true
	}
	h.copying.Add(-size)
	if a.notBefore == 0 {
		a.member.logger.Warn().Int64("bytes", snapshotCopies*size).Msg("the disk has no room for a snapshot of the group: less space is freed, and a start takes longer")
	}
	now := h.Clock()
	a.notBefore = now + max(retryMs, retryShare*(now-began))
	return 0, false
}

// measureState returns the size that a snapshot would have.
func (a *applier) measureState() int64 {
	c := counter{w: io.Discard}
	_ = a.machine.Snapshot(&c) // writing it reports the error
	a.progress.state.Store(c.n)
	return c.n
}

// waitsForRoom reports whether a snapshot has just been put off.
func (a *applier) waitsForRoom() bool { return a.notBefore != 0 && a.member.host.Clock() < a.notBefore }

// stateHasHalved reports whether the snapshot has more than least bytes, and another would free more than it takes by replacing it. With a
// fanout it can be larger than all entries. The state is measured only when enough messages have gone for that.
func (a *applier) stateHasHalved(least int64) bool {
	if a.state <= least {
		return false
	}
	if live := a.segments.Live; live < min(a.liveMeasured/2, a.liveMeasured-a.state) {
		a.liveMeasured = live
		a.measureState()
	}
	return a.progress.state.Load() < a.state/2
}

// counter counts the bytes written through it.
type counter struct {
	w io.Writer
	n int64
}

func (c *counter) Write(p []byte) (int, error) {
	c.n += int64(len(p))
	return c.w.Write(p)
}
