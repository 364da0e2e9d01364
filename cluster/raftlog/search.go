package raftlog

import (
	"errors"
	"io"
	"time"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// Search scans all live data of open groups for damage, one group after another, and then calls done. A damaged group reacts as if an
// ordinary read had met the damage. Damage rarely comes alone, and a copy with undetected damage would count as good until the last good
// one is lost. It does not block.
func (h *Host) Search(groups []uint64, done func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return
	}
	h.start("raftlog.search", 0, func() {
		for _, group := range groups {
			m, err := h.member(group)
			if err != nil {
				continue // closed meanwhile
			}
			if err = m.awaitTurn(); err == nil {
				err = m.search()
				m.endTurn()
			}
			if errors.Is(err, errEnded) {
				return
			}
			m.damaged(err)
		}
		done()
	})
}

// intactTicks is for how long a copy counts as intact after it was received or searched.
const intactTicks = uint64(time.Minute / tickEvery)

// mayBeOnlyCopy reports whether the copy is known to be intact, and has it searched if not. That no damage is known is not enough:
// a follower reads little, and a restart forgets what it has met. owner: worker
func (m *member) mayBeOnlyCopy() bool {
	if unfit := m.unfit(); unfit || m.worker.ticks < m.intactUntil {
		return !unfit
	}
	if !m.searching {
		m.searching = true
		m.host.soon(0, m.searchCopy)
	}
	return false
}

// searchCopy is the search of mayBeOnlyCopy. One that fails is repeated after a pause, unless it has found damage.
func (m *member) searchCopy() {
	if m.awaitTurn() != nil {
		return
	}
	defer m.endTurn()
	err := m.host.beginReceiving(m.group) // no snapshot replaces the copy meanwhile, and Close waits
	if err == nil {
		defer m.host.endReceiving(m.group)
		err = m.search()
	}
	if errors.Is(err, oplog.ErrClosed) {
		return
	}
	m.damaged(err)
	m.worker.call(func() {
		if m.searching = false; err == nil {
			m.intactUntil = m.worker.ticks + intactTicks
			return
		}
		m.awaiting = m.worker.ticks + awaitTicks
		m.logger.Warn().Err(err).Msg("this node's copy of the group cannot be read, so the others are kept")
	})
}

// awaitTurn waits until no other copy on the host is searched: all at once would leave no time for heartbeats and commits. It fails if the
// host or the member closes first. Otherwise endTurn must follow.
func (m *member) awaitTurn() error {
	select {
	case m.host.searchTurn <- struct{}{}:
		return nil
	case <-m.host.closed:
		return errEnded
	case <-m.gone:
		return oplog.ErrClosed
	}
}

func (m *member) endTurn() { <-m.host.searchTurn }

// search reads all that the group needs of this copy. The tail comes first, so that a snapshot in between leaves no entry unread.
func (m *member) search() error {
	if err := entries.New(m.host.Store, m.group).CheckTail(untilClosed{m}); err != nil {
		return err
	}
	view, ok, err := m.storedView()
	if err != nil || !ok {
		return err
	}
	return errors.Join(view.Send(untilClosed{m}), view.Close())
}

// storedView returns a view of the copy that skips damaged entries without live bytes. A compaction might as well have removed them.
func (m *member) storedView() (*entries.View, bool, error) {
	view, ok, err := entries.New(m.host.Store, m.group).View()
	if !ok {
		return nil, false, err
	}
	view.Skip = func(from, to uint64, damage error) error {
		said := make(chan error, 1)
		if err := m.Do(func() { said <- m.applier.skip(&view.Head, from, to, damage) }); err != nil {
			return err
		}
		return m.await(said)
	}
	return view, true, nil
}

// skip returns damage if the entries from <= index < to, which head covers, have live bytes.
func (a *applier) skip(head *entries.Head, from, to uint64, damage error) (err error) {
	if head.Generation != a.entries.Generation() { // the machine is that of another copy
		return errRenewal
	}
	a.machine.Live(from, to, func(oplog.Span) { err = damage })
	if err == nil {
		a.member.logger.Warn().Err(damage).Uint64("first", from).Uint64("last", to-1).Msg("damaged entries are skipped: no queue needs them")
	}
	return err
}

var errEnded = errors.New("raftlog: the host is closed")

// untilClosed discards what is written to it, and fails once the host or the member is closed.
type untilClosed struct{ member *member }

// Write implements io.Writer.
func (u untilClosed) Write(p []byte) (int, error) {
	select {
	case <-u.member.host.closed:
		return 0, errEnded
	case <-u.member.gone:
		return 0, oplog.ErrClosed
	default:
		return io.Discard.Write(p)
	}
}
