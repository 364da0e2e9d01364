package raftlog

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/oplog"
)

// The disk alarm holds publishers back, but not what a member is sent that has been away. If that does not fit, the member gives up its
// outdated copy like a damaged one: only when the group does without it. Then it is sent what lives, until that fits.

var errNoRoom = errors.New("raftlog: the disk has no room for what the stream brings")

const (
	// roomPause is how long the sender of a state that did not fit is kept waiting: it begins again at once.
	roomPause = 5 * time.Second
	// roomTicks is how long entries are left out for lack of room. A group that has not let the copy go by then needs it, and it takes them.
	roomTicks = uint64(10 * time.Second / tickEvery)
	// intakeTicks is how long entries take to show on the disk.
	intakeTicks = uint64(time.Second / tickEvery)
	// roomLeast is how many bytes of entries it takes for the disk to be looked at.
	roomLeast = 64 << 10
)

// lacksRoom is told that a state did not fit on the disk.
func (m *member) lacksRoom() {
	m.logger.Warn().Msg("the disk has no room for the group's snapshot: this member stays behind, and is sent it again")
	if m.host.heldBy(m.group).Load() >= cheapBytes {
		m.giveUpForRoom()
	}
	select {
	case <-time.After(roomPause):
	case <-m.gone:
	case <-m.host.closed:
	}
}

// hasRoomFor reports whether entries are taken. Those that a commit may wait for always are. owner: worker
func (m *member) hasRoomFor(message *raftpb.Message) bool {
	list := message.GetEntries()
	if message.GetIndex()+uint64(len(list)) > message.GetCommit() {
		return true
	}
	size := 0
	for _, e := range list {
		size += len(e.GetData())
	}
	if size < roomLeast {
		return true
	}
	if spare := m.host.Store.Spare(); spare > 0 {
		return m.worker.intake.admit(m.worker.ticks, uint64(size), spare)
	}
	if m.fullUntil == 0 {
		m.fullUntil = m.worker.ticks + roomTicks
		m.giveUpForRoom()
	}
	return m.worker.ticks >= m.fullUntil
}

// intake is the bytes of entries that members which catch up have taken lately: the disk does not show them yet. owner: worker
type intake struct{ until, bytes uint64 }

// admit reports whether there is room for more, once in the store's log and once in its files. What is left out is sent again.
func (i *intake) admit(now, size, spare uint64) bool {
	if now >= i.until {
		*i = intake{until: now + intakeTicks}
	}
	if 2*i.bytes >= spare {
		return false
	}
	i.bytes += size
	return true
}

func (m *member) giveUpForRoom() {
	m.damaged(fmt.Errorf("%w: the copy is outdated, and the disk has no room for what it lacks", oplog.ErrDamaged))
}
