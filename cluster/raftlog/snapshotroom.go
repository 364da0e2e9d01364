package raftlog

import (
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

// SnapshotRoom returns the disk space that snapshots need. The least holds what all states have grown by since their last one, and the
// largest while it is replaced, even if that has grown by another eighth. The ample also holds the acknowledgements that make it due.
func (h *Host) SnapshotRoom() (least, ample uint64) {
	var most, grown int64
	for _, m := range h.openMembers() {
		most, grown = max(most, m.applier.progress.state.Load()), grown+m.applier.progress.grown.Load()
	}
	return uint64(grown + snapshotCopies*(most+most/8)), uint64(grown + (snapshotCopies+1)*most)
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
	size := a.measureState()
	if all := h.copying.Add(size - a.state); size <= cheapBytes || h.Store.SpareAtMost() >= uint64(snapshotCopies*all) {
		return size, true
	}
	h.copying.Add(-size)
	if a.notBefore == 0 {
		a.member.logger.Warn().Int64("bytes", snapshotCopies*size).Msg("the disk has no room for a snapshot of the group: less space is freed, and a start takes longer")
	}
	a.notBefore = h.Clock() + max(retryMs, retryShare*a.size.tookMs)
	return 0, false
}

// waitsForRoom reports whether a snapshot has just been put off.
func (a *applier) waitsForRoom() bool { return a.notBefore != 0 && a.member.host.Clock() < a.notBefore }
