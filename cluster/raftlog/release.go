package raftlog

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/warrenmq/warren/store/entries"
)

// A member with a damaged copy cannot simply drop it and receive another. The leader relies on the entries that the member has
// acknowledged, and never resends them; and the member may hold the second copy of a confirmed message. So it is first removed, which
// requires a majority that has everything without it. Then it joins like any new member. Its copy may also have the last readable bytes of
// a message, so the leader agrees only once it has read its own.

// Release asks the leader of a group to release a member whose copy is damaged. The worker calls done with the answer. If closed is set,
// the member is already closed, and true means that the group relies on none of its data, so it may drop the copy. If not, true means that
// the group would stay available if the member closed. The answer is false at first, while the member is being removed, and on any node
// that does not lead. term is the newest term that the member knows: a leader of an older term does not know the member's role since then.
func (h *Host) Release(group, node, term uint64, closed bool, done func(free bool)) {
	m, err := h.member(group)
	if err != nil {
		done(false)
		return
	}
	m.worker.call(func() {
		free := !m.closed && m.leading && m.leadAnnounced && m.raft.BasicStatus().GetTerm() >= term && m.release(node, closed)
		done(free && m.holds == 0 && m.mayReplace(node, closed)) // the answer is a message too: see holdMessages
		if free && m.searching {
			m.tellNotNeeded(node)
		}
		if !m.closed {
			m.worker.runRoundFor(m)
		}
	})
}

// release takes the next step towards releasing a member, and reports whether it is released. owner: worker
func (m *member) release(node uint64, closed bool) bool {
	known := m.progress()
	pr, there := known[node]
	m.leaves[node], m.changed = m.worker.ticks+leavesTicks, true
	switch {
	case node == m.host.Node:
		if !m.unfit() { // otherwise yieldDamaged chooses the time
			m.handOver(nil)
		}
		return false
	case !there, closed && pr.IsLearner && pr.Match == 0: // it has acknowledged nothing since it became a learner
		return true
	case !closed && !pr.IsLearner && len(m.log.conf.Voters) == 2 && slices.Equal(m.wantVoters, []uint64{node}):
		// The target of an only copy's move is removed while it is open, since that takes its vote.
		if m.awaiting > m.worker.ticks || !m.mayBeOnlyCopy() {
			return false
		}
	case !pr.IsLearner && !m.goesOnWithout(node, known):
		return false
	case !closed && !pr.IsLearner && m.worker.ticks < m.since+excusedTicks: // the previous leader may have released another member
		return false
	case !closed:
		m.excused[node] = m.worker.ticks + excusedTicks
		return true
	case m.awaiting > m.worker.ticks:
		return false
	}
	if err := m.raft.ProposeConfChange(&raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &node}); err != nil {
		m.logger.Debug().Err(err).Msg("a damaged member cannot be removed yet")
		return false
	}
	m.awaiting = m.worker.ticks + awaitTicks
	m.logger.Info().Uint64("node", node).Msg("a member whose copy is damaged is to be removed, and to join anew")
	return false
}

// searchedTicks is for how long one search serves the release of a member. It is far more than intactTicks: a node that leaves needs a yes
// from all its groups at once, and they are searched one after another.
const searchedTicks = uint64(6 * time.Hour / tickEvery)

// mayReplace reports whether the leader has found its copy intact for the release of a member, and has it searched if not. owner: worker
func (m *member) mayReplace(node uint64, closed bool) bool {
	now := m.worker.ticks
	if at, found := m.searchedFor[node]; !found || at < m.since || now >= at+searchedTicks {
		if m.awaiting > now || !m.mayBeOnlyCopy() {
			return false
		}
		m.searchedFor[node] = now
	}
	if closed {
		delete(m.searchedFor, node)
	}
	return !m.unfit()
}

// goesOnWithout reports whether the other active voters are a majority of all voters, which is needed to remove a closed member. If there
// are only two voters, because a third is gone, the second has to stay until a third is added.
func (m *member) goesOnWithout(node uint64, known map[uint64]tracker.Progress) bool {
	active := 0
	for _, id := range m.log.conf.Voters {
		if id != node && (id == m.host.Node || m.countsAsActive(known[id], id)) {
			active++
		}
	}
	return active > len(m.log.conf.Voters)/2
}

// excusedTicks is how long a released member may take to close. Until then it looks active, but must not be relied on: it does not count
// towards releasing another member, and is not promoted to voter.
const excusedTicks = uint64(3 * time.Second / tickEvery)

// leavesTicks is for how long a member that has asked for its release counts as giving up its copy; it asks every second. Such a member
// should not lead: it would hand over immediately, and no leader would last long enough to grant the release.
const leavesTicks = uint64(5 * time.Second / tickEvery)

// countsAsActive reports whether a member is active, and not about to close. owner: worker
func (m *member) countsAsActive(pr tracker.Progress, id uint64) bool {
	return pr.RecentActive && m.excused[id] <= m.worker.ticks
}

// Term returns the newest term that this node knows of a group, open or not.
func (h *Host) Term(group uint64) (uint64, error) {
	hard, _, err := entries.New(h.Store, group).HardState()
	if err != nil {
		return 0, fmt.Errorf("group %d: %w", group, damage(err))
	}
	return hard.Term, nil
}
