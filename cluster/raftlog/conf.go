package raftlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/store/oplog"
)

// Members change one at a time, through the log. A new member starts as a learner, which receives everything and has no vote, and becomes a
// voter when it has nearly caught up. A configuration takes effect when its change is applied. The applier computes it for its snapshots,
// the worker passes the change to raft, and both reach the same result.

// confChange is a membership change that was applied.
type confChange struct {
	index  uint64
	change *raftpb.ConfChange
}

const (
	// promoteLag is how many committed entries a learner may lack when it becomes a voter.
	promoteLag = 256
	// awaitTicks is the timeout for a proposed change to be applied. After it, the change is assumed lost with a leader.
	awaitTicks = 2 * electionTicks
)

// reconfigure applies an entry to the group's configuration, if it is a membership change. owner: the applier's goroutine
func (a *applier) reconfigure(e *raftpb.Entry) {
	if e.GetType() != raftpb.EntryConfChange || len(e.GetData()) == 0 {
		return
	}
	cc := &raftpb.ConfChange{}
	err := proto.Unmarshal(e.GetData(), cc)
	if err == nil {
		a.conf, err = confAfter(a.conf, cc, a.index)
	}
	if err != nil {
		a.member.host.Fatal(fmt.Errorf("group %d, entry %d: a change of members: %w", a.member.group, a.index, err))
		return
	}
	a.changes = append(a.changes, confChange{a.index, cc})
}

// confAfter returns the configuration after a change.
func confAfter(conf *raftpb.ConfState, cc *raftpb.ConfChange, index uint64) (*raftpb.ConfState, error) {
	c := confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0), LastIndex: index}
	var err error
	if c.Tracker.Config, c.Tracker.Progress, err = confchange.Restore(c, conf); err != nil {
		return nil, err
	}
	if c.Tracker.Config, c.Tracker.Progress, err = c.Simple(cc.AsV2().Changes...); err != nil {
		return nil, err
	}
	return c.Tracker.ConfState(), nil
}

// checkElectable rejects a group that would never have a leader: there is no network, and its log does not make this node the only voter.
func (m *member) checkElectable() error {
	if m.host.Network != nil || m.log.soleVoter(m.host.Node) {
		return nil
	}
	conf, err := m.log.newestConf()
	if err != nil || slices.Equal(conf.Voters, []uint64{m.host.Node}) {
		return err
	}
	return fmt.Errorf("its data belongs to the nodes %v, and this is node %d without a cluster: a node's id must stay the same", conf.Voters, m.host.Node)
}

// confBytes returns the configuration encoded for a snapshot.
func (a *applier) confBytes() []byte {
	data, err := proto.Marshal(a.conf)
	if err != nil {
		bug("group %d: %v", a.member.group, err)
	}
	return data
}

// applyConfChanges passes applied changes to raft, except those that a snapshot already included.
func (m *member) applyConfChanges(r *round, list []confChange) {
	for _, c := range list {
		if c.index <= m.log.confIndex {
			continue
		}
		m.log.conf, m.log.confIndex = m.raft.ApplyConfChange(c.change), c.index
		m.changed, m.awaiting = true, 0
		delete(m.failed, c.change.GetNodeId())
		if c.change.GetType() == raftpb.ConfChangeRemoveNode {
			m.log.removal.Store(c.index)
		}
		leader := m.raft.BasicStatus().Lead
		m.changeTold = leader != raft.None && leader != m.host.Node
		if !isMember(m.log.conf, m.host.Node) {
			m.logger.Info().Msg("this node is no longer a member of the group")
			m.tellCommitted(r) // before it drops its copy: the others need its vote until they know
		}
		if m.log.soleVoter(m.host.Node) { // it must not refuse any more because of damage
			if m.publishStatus(); m.unfit() {
				m.damaged(m.Damage())
			}
		}
	}
}

// removed reports whether the log proves that this member was removed from the group. It does not if a later change in the log may have
// added the member again. Nor does it if the member did not learn of the removal from a leader: it then committed the removal itself,
// possibly before a restart, and may be the only node that knows. In both cases it has to ask (askIfMember).
func (m *member) removed() bool {
	return m.changeTold && !isMember(m.log.conf, m.host.Node) && m.log.lastChange <= m.log.confIndex
}

// Reach sets the nodes that should be a group's voters; nil: keep the current ones. Call it on every member. The leader moves towards that
// set one step at a time, and takes no step that could leave the group without a responsive majority. The setting is forgotten when the log
// is closed.
func (h *Host) Reach(group uint64, wish []uint64) error {
	m, err := h.member(group)
	if err == nil {
		wish = slices.Clone(wish)
		m.worker.call(func() { m.wantVoters = wish })
	}
	return err
}

// Transfer transfers the leadership of a group, if this node leads and the target is a reachable voter. It does not block; Status shows the result.
func (h *Host) Transfer(group, to uint64) error {
	m, err := h.member(group)
	if err != nil {
		return err
	}
	if s := m.view.Load(); s == nil || s.Leader != h.Node {
		return oplog.ErrNotLeading
	}
	m.worker.call(func() {
		if !m.closed && m.leading {
			m.raft.TransferLeader(to)
			m.worker.runRoundFor(m)
		}
	})
	return nil
}

// Members returns the voters, learners and leader (0: unknown) of a group that is open here.
func (h *Host) Members(group uint64) (voters, learners []uint64, leader uint64) {
	m, err := h.member(group)
	if err != nil {
		return nil, nil, 0
	}
	if s := m.view.Load(); s != nil {
		return s.Voters, s.Learners, s.Leader
	}
	return nil, nil, 0
}

func (h *Host) member(group uint64) (*member, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if m := h.open[group]; m != nil {
		return m, nil
	}
	return nil, fmt.Errorf("group %d is not open", group)
}

// reachVoters proposes the leader's next step towards wantVoters, if one is due. owner: worker
func (m *member) reachVoters() {
	now := m.worker.ticks
	if !m.leadAnnounced || m.awaiting > now {
		return
	}
	m.awaiting = 0
	kind, node, due := m.nextConfChange()
	if !due {
		return
	}
	if err := m.raft.ProposeConfChange(&raftpb.ConfChange{Type: kind.Enum(), NodeId: &node}); err != nil {
		m.logger.Debug().Err(err).Msg("a change of members was not proposed")
		return
	}
	m.awaiting = now + awaitTicks
	m.logger.Info().Uint64("node", node).Stringer("change", kind).Msg("a change of the group's members was proposed")
}

// nextConfChange picks the next membership change, in this order: add a missing node as a learner; promote a learner that has caught up, or
// remove an unwanted one; and, once all wanted nodes vote, remove an unwanted voter. A damaged leader leaves that to its successor.
// Before that last step, the leader reads its own copy, unless a fresh one stays: the unwanted one may be the last that is intact.
func (m *member) nextConfChange() (kind raftpb.ConfChangeType, node uint64, due bool) {
	conf := m.log.conf
	for _, id := range m.wantVoters {
		if isMember(conf, id) {
			continue
		}
		if m.log.compacted.index == 0 { // the log began with one member: the learner needs a snapshot to learn the members
			m.applier.do(m.applier.snapshotWanted)
			return 0, 0, false
		}
		return raftpb.ConfChangeAddLearnerNode, id, true
	}
	known := m.progress()
	for _, id := range conf.Learners {
		if !slices.Contains(m.wantVoters, id) {
			return raftpb.ConfChangeRemoveNode, id, true
		} else if m.mayVote(known[id], id) {
			if dead, is := m.removableFirst(known); is {
				return raftpb.ConfChangeRemoveNode, dead, true
			}
			return raftpb.ConfChangeAddNode, id, true
		}
	}
	for _, id := range m.wantVoters {
		if !slices.Contains(conf.Voters, id) {
			return 0, 0, false // still a learner
		}
	}
	for _, id := range conf.Voters {
		if slices.Contains(m.wantVoters, id) || !m.canDoWithout(id, known) || m.unfit() {
			continue
		}
		if id == m.host.Node {
			m.handOver(m.serving(m.wantVoters))
			return 0, 0, false
		}
		return raftpb.ConfChangeRemoveNode, id, m.freshCopyStays() || m.mayBeOnlyCopy()
	}
	return 0, 0, false
}

// freshCopyStays reports whether a group keeps three voters, one of which has just been sent its copy and reports no damage.
func (m *member) freshCopyStays() bool {
	return len(m.wantVoters) >= 3 && slices.ContainsFunc(m.wantVoters, func(id uint64) bool { return m.serves[id] && m.worker.ticks < m.sentUntil[id] })
}

// mayVote reports whether a learner can be promoted. It must have all membership changes: without the one that added it, it may consider
// itself removed (see removed). A second voter must also be in good order, since every commit needs it, even that of its removal.
func (m *member) mayVote(pr tracker.Progress, id uint64) bool {
	if len(m.log.conf.Voters) == 1 && (!m.serves[id] || m.worker.disk.peers[id].recent >= stallTicks && pr.Match < m.log.hard.Commit) {
		return false
	}
	return m.countsAsActive(pr, id) && pr.State == tracker.StateReplicate && pr.Match+promoteLag > m.log.hard.Commit && pr.Match >= m.log.confIndex
}

// removableFirst returns a silent voter that is to be removed, if one more voter would raise the quorum. It is removed before a learner is
// promoted. Otherwise the quorum would depend on that learner, which has just been sent everything and may be the next to fail.
func (m *member) removableFirst(known map[uint64]tracker.Progress) (node uint64, is bool) {
	voters := m.log.conf.Voters
	at := slices.IndexFunc(voters, func(id uint64) bool {
		return id != m.host.Node && !slices.Contains(m.wantVoters, id) && m.silent(id) > electionTicks*tickEvery && m.canDoWithout(id, known)
	})
	if at < 0 || len(voters)%2 == 0 {
		return 0, false
	}
	return voters[at], true
}

// progress returns the leader's view of each member.
func (m *member) progress() map[uint64]tracker.Progress { return m.raft.Status().Progress }

// canDoWithout reports whether a majority of the voters other than node was recently active.
func (m *member) canDoWithout(node uint64, known map[uint64]tracker.Progress) bool {
	active, others := 0, 0
	for _, id := range m.log.conf.Voters {
		if id == node {
			continue
		}
		others++
		if id == m.host.Node || m.countsAsActive(known[id], id) {
			active++
		}
	}
	return active > others/2
}

// transferTicks is how long a leadership transfer may take. Nothing is proposed meanwhile, and a member that was just promoted may not know
// yet that it votes.
const transferTicks = 4

// abortSlowTransfer aborts a leadership transfer that takes too long, so the leader carries on.
func (m *member) abortSlowTransfer() {
	if m.raft.BasicStatus().LeadTransferee == 0 {
		m.transferAge = 0
		return
	}
	if m.transferAge++; m.transferAge > transferTicks {
		m.raft.TransferLeader(m.host.Node) // a transfer to itself aborts the pending one
	}
}

// handOver transfers leadership to the most up-to-date voter in among (nil: any), unless a transfer is in progress. A member that is giving
// up its copy is chosen only by a damaged leader, and only if there is no other.
func (m *member) handOver(among []uint64) {
	if m.raft.BasicStatus().LeadTransferee != 0 {
		return
	}
	known := m.progress()
	able := slices.DeleteFunc(slices.Sorted(maps.Keys(known)), func(id uint64) bool {
		silent := !known[id].RecentActive || m.worker.ticks > m.heard[id]+electionTicks // each transfer postpones raft's own check
		return id == m.host.Node || known[id].IsLearner || silent || among != nil && !slices.Contains(among, id)
	})
	if staying := slices.DeleteFunc(slices.Clone(able), func(id uint64) bool { return m.leaves[id] > m.worker.ticks }); len(staying) > 0 || !m.unfit() {
		able = staying
	}
	if len(able) > 0 {
		able = append(m.serving(able), able...) // the first of equals is chosen: two damaged members must not choose each other
		m.raft.TransferLeader(slices.MaxFunc(able, func(a, b uint64) int { return cmp.Compare(known[a].Match, known[b].Match) }))
	}
}
