package raftlog

import "io"

// With a fanout, a state grows much faster than its log, and can be several times its last snapshot. The disk alarm has to know its present
// size. So while the disk is filling, the state is measured between snapshots, and taken to grow as it did until it is measured again.
const (
	// watchShare: the disk is filling if less than ampleRoom and this many times the room for snapshots is free.
	watchShare = 3
	// Between two measurements lie at least watchMs, and retryShare times as long as the last one took.
	watchMs = 50
)

// stateSize is the size of a machine's state when it was last written or measured. owner: applier
type stateSize struct {
	bytes  int64
	index  uint64 // that was applied
	at     int64  // the clock's time
	tookMs int64  // when it was last measured
	busyMs int64  // of applying since
	perMs  int64  // bytes that it had grown by for each of those before
}

func (s *stateSize) pause() int64 { return max(watchMs, retryShare*s.tookMs) }

// measureState returns the size that a snapshot would have.
func (a *applier) measureState() int64 {
	clock, c := a.member.host.Clock, counter{w: io.Discard}
	began := clock()
	_ = a.machine.Snapshot(&c) // writing it reports the error
	// The process may have been frozen meanwhile.
	a.size.tookMs = min(clock()-began, 2*a.size.tookMs+watchMs)
	a.noteState(c.n)
	return c.n
}

// noteState records the present size of the state.
func (a *applier) noteState(bytes int64) {
	s := &a.size
	if s.busyMs >= watchMs { // less says nothing
		s.perMs = max(bytes-s.bytes, 0) / s.busyMs
	}
	s.bytes, s.index, s.at, s.busyMs = bytes, a.index, a.member.host.Clock(), 0
	a.tellState()
}

// tellState publishes the size that the state probably has, for Host.SnapshotRoom.
func (a *applier) tellState() {
	s := &a.size
	bytes := s.bytes + s.perMs*min(s.busyMs, s.pause())
	a.progress.state.Store(bytes)
	a.progress.grown.Store(max(bytes-a.state, 0))
}

// watchState is called when entries have been applied, which took so long.
func (a *applier) watchState(ms int64) {
	s := &a.size
	s.busyMs += ms
	if s.busyMs/s.pause() > (s.busyMs-ms)/s.pause() && a.member.host.diskIsFilling() {
		a.measureState()
	}
	a.tellState()
}

func (h *Host) diskIsFilling() bool {
	_, room := h.SnapshotRoom()
	return h.Store.Spare() < ampleRoom+watchShare*room
}

// remeasureGrowth measures a state that had grown, and has changed since. A purge is little work, and must end the alarm.
func (a *applier) remeasureGrowth() {
	if s := &a.size; a.progress.grown.Load() > 0 && s.index != a.index && a.member.host.Clock()-s.at >= s.pause() {
		a.measureState()
	}
}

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
	return a.size.bytes < a.state/2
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
