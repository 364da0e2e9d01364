package raftlog

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// A group that has permanently lost most of its members starts a new era, either with the copy that one node still has, or empty. To raft
// it is a different group with the same number. Members accept messages only from their own era, so an abandoned member that comes back
// neither votes nor leads, and its copy is dropped as soon as it learns of the new era.

// address identifies the group of a message between members: the group's number in the low bits, and its era's low 16 bits above.
type address uint64

const eraShift = 48

func (a address) group() uint64 { return uint64(a) & (1<<eraShift - 1) }
func (a address) era() uint64   { return uint64(a) >> eraShift }

func (m *member) address() address { return address(m.era<<eraShift | m.group) }

// errNothingKept is returned when a node is to keep its copy of a group for a new era, but has none.
var errNothingKept = fmt.Errorf("%w: the group is to go on with what this node has, and that is nothing", oplog.ErrDamaged)

// Advance moves this node's copy of a group, which must not be open, into an era. It does nothing if the copy is already in that era. With
// keep, it keeps the whole log, committed or not, and makes this node the only member. Without keep, it drops the copy, as Drop does; the
// group then begins with the members first, or, if there are none, the node joins it.
func (h *Host) Advance(group, era uint64, keep bool, first []uint64) (advanced bool, err error) {
	if _, err := h.member(group); err == nil {
		return false, fmt.Errorf("group %d is open", group)
	}
	s := entries.New(h.Store, group)
	is, err := s.Era()
	if is == era && err == nil {
		return false, nil
	}
	if is > era {
		h.Logger.Error().Uint64("group", group).Uint64("era", is).Uint64("known", era).Msg("this node knows of a newer era of the group than the cluster: its metadata is an old copy")
		return false, nil
	}
	b := s.NewBatch()
	if err == nil && keep {
		err = h.keep(s, b)
	} else if err == nil {
		err = s.DropTo(b)
		s.SetBeginning(b, entries.Beginning{Voters: first})
	}
	if err != nil {
		b.Close()
		return false, fmt.Errorf("group %d: %w", group, damage(err))
	}
	s.SetEra(b, era)
	h.Store.CommitAndWait(b)
	what := "the group begins anew with what this node has: it is the only member now"
	if !keep {
		what = "what this node had of the group is given up: the group has begun anew without it"
		h.reclaimDropped(group)
	}
	h.Logger.Warn().Uint64("group", group).Uint64("era", era).Uints64("first", first).Msg(what)
	return true, nil
}

// Alone makes a node the only member of a stored group that is not open, keeps the whole log, and resets the era to the first. It is for a
// copied directory that the other members do not know of.
func Alone(s *store.Store, group, node uint64) error {
	h := &Host{Options: Options{Node: node, Store: s}}
	log := entries.New(s, group)
	b := log.NewBatch()
	if err := h.keep(log, b); err != nil {
		b.Close()
		return fmt.Errorf("group %d: %w", group, damage(err))
	}
	log.SetEra(b, 0)
	s.CommitAndWait(b)
	return nil
}

// keep adds to a batch the entries that make this node the only member, after the end of its log. No other member has a vote on that, so
// the whole log is marked as committed.
func (h *Host) keep(s *entries.Store, b *store.Batch) error {
	l, err := openLog(s, nil)
	if err != nil {
		return err
	}
	conf, err := l.newestConf()
	if err != nil {
		return err
	}
	if len(conf.Voters) == 0 {
		return errNothingKept
	}
	index, term := l.last, max(l.hard.Term, l.lastTerm)+1
	for _, cc := range toBeAlone(conf, h.Node) {
		data, err := proto.Marshal(cc)
		if err != nil {
			bug("%v", err)
		}
		index++
		l.entries.AppendTo(b, &entries.Entry{Index: index, Term: term, Kind: entries.ConfChange, Data: data})
	}
	l.entries.SetHardState(b, entries.HardState{Term: term, Commit: index})
	return nil
}

// newestConf returns the members as of the newest entry, whether that is committed or not.
func (l *raftLog) newestConf() (*raftpb.ConfState, error) {
	conf := l.conf
	var failed error
	err := l.entries.Range(l.compacted.index+1, l.last+1, func(e entries.Entry) bool {
		if e.Kind != entries.ConfChange || len(e.Data) == 0 {
			return true
		}
		cc := &raftpb.ConfChange{}
		if failed = proto.Unmarshal(e.Data, cc); failed == nil {
			conf, failed = confAfter(conf, cc, e.Index)
		}
		return failed == nil
	})
	return conf, errors.Join(err, failed)
}

// toBeAlone returns the changes, one member at a time, that leave node as the only member.
func toBeAlone(conf *raftpb.ConfState, node uint64) (list []*raftpb.ConfChange) {
	if !slices.Contains(conf.Voters, node) {
		list = append(list, &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode.Enum(), NodeId: &node})
	}
	for _, other := range slices.Concat(conf.Learners, conf.Voters) {
		if other != node {
			list = append(list, &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode.Enum(), NodeId: &other})
		}
	}
	return list
}

// Era returns the era of a group that is open here; 0 is the first.
func (h *Host) Era(group uint64) uint64 {
	if m, err := h.member(group); err == nil {
		return m.era
	}
	return 0
}

// StoredEra returns the era of the copy on the disk, open or not; 0 also if that cannot be read.
func (h *Host) StoredEra(group uint64) uint64 {
	era, _ := entries.New(h.Store, group).Era() // the damage is met again when the copy is opened
	return era
}
