package raftlog

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// raftLog is the log as raft reads it: the entries after the newest snapshot, and older ones that other members may still lack. The newest
// entries are served from memory. owner: worker, except for removal
type raftLog struct {
	entries    *entries.Store
	hard       entries.HardState
	hardOwed   bool // hard is not written yet
	conf       *raftpb.ConfState
	confIndex  uint64                       // conf has all changes up to this index
	removal    atomic.Uint64                // index of the newest of these that removes a member: see outdated
	head       *entries.Head                // newest snapshot
	base       uint64                       // the log begins after this index
	compacted  struct{ index, term uint64 } // entries up to here are unavailable to raft
	last       uint64
	lastTerm   uint64
	lastChange uint64          // at most last; no later entry changes the members
	time       int64           // of the newest entry when the log was opened
	recent     []*raftpb.Entry // last-len(recent)+1 .. last
	bytes      int             // of recent
	handed     uint64          // raft has passed the entries up to here on to be applied
	read       uint64          // bytes of entries that were read from the disk
	round      *round          // that limits those reads at present: see limitReads
	reread     reread          // what raft is likely to ask for again
	wanted     bool            // raft asked for a snapshot, and none was usable
	unreadable uint64          // the last entry that was found damaged
	damaged    func(error)     // is called for such damage
}

// recentBytes is how much of the log is kept in memory for raft. Entries that raft has not yet passed on to be applied are kept in
// addition: Options.FlightBytes bounds them (see also hasMemoryFor), and reading them back would cost another copy.
const recentBytes = 1 << 20

// recentEntries bounds the same by count, because a short entry takes several times its length in memory.
const recentEntries = 2048

// The log of a group that begins with several members begins after a virtual entry of this term (entries.Beginning.Base). So a member that
// joins later never finds its leader's log complete, and always begins with a snapshot, which lists the members.
const firstTerm = 1

// openLog reads a member's log. A group without stored data begins with members as voters; without members, this node joins a group that
// others have begun.
func openLog(s *entries.Store, members []uint64) (*raftLog, error) {
	l := &raftLog{}
	head, exists, err := s.SnapshotHead()
	if err != nil {
		return nil, err
	}
	l.entries = s.InGeneration(head.Generation)
	if err := l.entries.ClearOthers(); err != nil {
		return nil, err
	}
	if l.hard, _, err = s.HardState(); err != nil {
		return nil, err
	}
	if err := l.begin(members); err != nil {
		return nil, err
	}
	if exists {
		l.head, l.time = &head, head.Time
		l.compacted.index, l.compacted.term = head.Index, head.Term
		if l.conf, err = parseConf(head.Conf); err != nil {
			return nil, err
		}
	}
	l.confIndex = l.compacted.index
	l.last, l.lastTerm = l.compacted.index, l.compacted.term
	index, term, any, err := l.entries.Last()
	if err != nil {
		return nil, err
	}
	if any && index > l.last {
		l.last, l.lastTerm = index, term
	}
	l.lastChange = l.last
	return l, nil
}

// begin reads how the group began or, the first time, records it permanently.
func (l *raftLog) begin(members []uint64) error {
	how, known, err := l.entries.Beginning()
	if err != nil {
		return err
	}
	if !known {
		how = entries.Beginning{Voters: members}
		b := l.entries.NewBatch()
		l.entries.SetBeginning(b, how)
		l.entries.WriteLazily(b) // whatever depends on it is written later
	}
	l.conf = raftpb.EnsureConfState(&raftpb.ConfState{Voters: how.Voters})
	if base := how.Base(); base > 0 {
		l.base = base
		l.compacted.index, l.compacted.term = base, firstTerm
		l.hard.Term, l.hard.Commit = max(l.hard.Term, firstTerm), max(l.hard.Commit, base)
	}
	return nil
}

func parseConf(data []byte) (*raftpb.ConfState, error) {
	conf := &raftpb.ConfState{}
	if err := proto.Unmarshal(data, conf); err != nil {
		return nil, fmt.Errorf("members in a snapshot: %w", err)
	}
	return raftpb.EnsureConfState(conf), nil
}

// check reads the entries that will be replayed, so that damage is found before the member takes part in the group. It also records the
// time of the newest entry.
func (l *raftLog) check() error {
	return l.entries.Range(l.compacted.index+1, l.last+1, func(e entries.Entry) bool {
		if t, ok := oplog.EntryTime(e.Data); ok && e.Kind == entries.Normal {
			l.time = t
		}
		return true
	})
}

// blank reports whether this is a joining member that has received nothing yet.
func (l *raftLog) blank() bool { return len(l.conf.Voters) == 0 }

// soleVoter reports whether node is the only voter.
func (l *raftLog) soleVoter(node uint64) bool {
	return len(l.conf.Voters) == 1 && l.conf.Voters[0] == node
}

// alone reports whether node is the only member.
func (l *raftLog) alone(node uint64) bool { return l.soleVoter(node) && len(l.conf.Learners) == 0 }

// append adds entries, replacing those that conflict with them.
func (l *raftLog) append(list []*raftpb.Entry) {
	first := list[0].GetIndex()
	for n := len(l.recent); n > 0 && l.recent[n-1].GetIndex() >= first; n-- {
		l.bytes -= len(l.recent[n-1].GetData())
		l.recent[n-1], l.recent = nil, l.recent[:n-1]
	}
	if first > l.last+1 {
		bug("entry %d does not follow %d", first, l.last)
	}
	l.recent, l.lastChange = append(l.recent, list...), min(l.lastChange, first-1)
	for _, e := range list {
		l.bytes += len(e.GetData())
		if e.GetType() != raftpb.EntryNormal {
			l.lastChange = e.GetIndex()
		}
	}
	end := list[len(list)-1]
	l.last, l.lastTerm = end.GetIndex(), end.GetTerm()
	l.trim(1)
}

// trim drops the oldest entries from memory while they exceed their bounds, but keeps at least this many.
func (l *raftLog) trim(least int) {
	drop := 0
	for (l.bytes > recentBytes || len(l.recent)-drop > recentEntries) && drop < len(l.recent)-least && l.recent[drop].GetIndex() <= l.handed {
		l.bytes -= len(l.recent[drop].GetData())
		drop++
	}
	clear(l.recent[:drop])
	l.recent = l.recent[drop:]
}

// compact makes the entries up to index unavailable to raft. A snapshot must cover them.
func (l *raftLog) compact(index uint64) error {
	if index <= l.compacted.index {
		return nil
	}
	term, err := l.Term(index)
	if err == nil {
		l.compacted.index, l.compacted.term = index, term
	}
	return err
}

// replace restarts the log after a snapshot from another member.
func (l *raftLog) replace(s *entries.Store, head *entries.Head, conf *raftpb.ConfState) {
	l.entries, l.head, l.conf, l.confIndex = s, head, conf, head.Index
	l.compacted.index, l.compacted.term = head.Index, head.Term
	l.last, l.lastTerm, l.lastChange, l.time = head.Index, head.Term, head.Index, head.Time
	l.recent, l.bytes = nil, 0
}

func (l *raftLog) recentFirst() uint64 { return l.last + 1 - uint64(len(l.recent)) }

// InitialState implements raft.Storage.
func (l *raftLog) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hard := &raftpb.HardState{Term: &l.hard.Term, Vote: &l.hard.Vote, Commit: &l.hard.Commit}
	if l.hard.Commit < l.compacted.index { // the commit index is written lazily, a snapshot is synced
		hard.Commit = &l.compacted.index
	}
	return proto.Clone(hard).(*raftpb.HardState), l.conf, nil
}

// Entries implements raft.Storage.
func (l *raftLog) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if lo <= l.compacted.index {
		return nil, raft.ErrCompacted
	}
	if hi > l.last+1 {
		return nil, raft.ErrUnavailable
	}
	if list := l.reread.repeated(lo, hi, maxSize); list != nil {
		return list, nil
	}
	if e := l.reread.oversize(lo, hi, maxSize); e != nil {
		if hi = e.GetIndex(); lo == hi {
			return []*raftpb.Entry{e}, nil
		}
	}
	var list []*raftpb.Entry
	size := uint64(0)
	add := func(e *raftpb.Entry) bool {
		size += uint64(len(e.GetData()))
		if len(list) > 0 && size > maxSize {
			return false
		}
		list = append(list, e)
		return true
	}
	if first := l.recentFirst(); lo < first {
		if l.round.hasReadEnough() {
			return nil, nil
		}
		err := l.entries.Range(lo, min(hi, first), func(e entries.Entry) bool { return add(l.noteRead(toRaft(e), maxSize)) && !l.round.late() })
		l.countRead(size)
		if err != nil {
			return nil, l.readError(lo+uint64(len(list)), err)
		}
		if lo+uint64(len(list)) < min(hi, first) {
			return l.noteFull(list, maxSize), nil
		}
		lo = first
	}
	for i := lo; i < hi; i++ {
		if !add(l.recent[i-l.recentFirst()]) {
			break
		}
	}
	return list, nil
}

func toRaft(e entries.Entry) *raftpb.Entry {
	kind := raftpb.EntryType(e.Kind)
	return &raftpb.Entry{Term: &e.Term, Index: &e.Index, Type: &kind, Data: e.Data}
}

// Term implements raft.Storage.
func (l *raftLog) Term(i uint64) (uint64, error) {
	switch {
	case i == l.compacted.index:
		return l.compacted.term, nil
	case i < l.compacted.index:
		return 0, raft.ErrCompacted
	case i > l.last:
		return 0, raft.ErrUnavailable
	case i == l.last:
		return l.lastTerm, nil
	case l.head != nil && i == l.head.Index:
		return l.head.Term, nil
	case i >= l.recentFirst():
		return l.recent[i-l.recentFirst()].GetTerm(), nil
	case l.reread.last().GetIndex() == i:
		return l.reread.last().GetTerm(), nil
	case i == l.reread.index:
		return l.reread.term, nil
	}
	e, err := l.entries.Get(i)
	if err == nil && i <= l.handed {
		l.reread.index, l.reread.term = i, e.Term
	}
	return e.Term, l.readError(i, err)
}

// readError returns the error to give raft for an entry that cannot be read. Raft panics on any error but its own. An applied entry is
// needed only for lagging members, so it is reported as compacted, and they are sent a snapshot.
func (l *raftLog) readError(index uint64, err error) error {
	if !errors.Is(err, entries.ErrDamaged) || index > l.handed {
		return err
	}
	l.unreadable = max(l.unreadable, index)
	l.damaged(err)
	return raft.ErrCompacted
}

// LastIndex implements raft.Storage.
func (l *raftLog) LastIndex() (uint64, error) { return l.last, nil }

// FirstIndex implements raft.Storage.
func (l *raftLog) FirstIndex() (uint64, error) { return l.compacted.index + 1, nil }

// Snapshot implements raft.Storage. It returns only the metadata of the newest snapshot; the data is streamed separately from raft's
// messages. A snapshot that lacks a current member is not used, because a joining member has to find itself in it.
func (l *raftLog) Snapshot() (*raftpb.Snapshot, error) {
	if l.head == nil || l.head.Index < l.unreadable || l.outdated(l.head) {
		l.wanted = true
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	snapshot, conf, err := describe(l.head)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.Concat(l.conf.Voters, l.conf.Learners) {
		if !isMember(conf, id) {
			l.wanted = true
			return nil, raft.ErrSnapshotTemporarilyUnavailable
		}
	}
	return snapshot, nil
}

// outdated reports whether a member was removed since a snapshot was taken. Such a snapshot must not be sent: that member may have dropped
// its copy, and would resume its old role without the entries that it acknowledged in that role. From any goroutine.
func (l *raftLog) outdated(head *entries.Head) bool { return head.Index < l.removal.Load() }

// describe converts a snapshot's head to raft's types.
func describe(head *entries.Head) (*raftpb.Snapshot, *raftpb.ConfState, error) {
	conf, err := parseConf(head.Conf)
	if err != nil {
		return nil, nil, err
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: conf, Index: &head.Index, Term: &head.Term}}, conf, nil
}

func isMember(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.Voters, id) || slices.Contains(conf.Learners, id)
}

func bug(format string, values ...any) { panic("raftlog: " + fmt.Sprintf(format, values...)) }
