package broker

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/broker/limits"
)

// Letters are dead letters, moved messages and those that exchanges release. They go on during a disk alarm, because only in their targets
// can they be consumed, but they must not fill any node's disk. So a node whose alarm is raised tells the others its room at each check.

// anyRoom is the room on a disk that sets letters no limit.
const anyRoom = math.MaxUint64

// littleRoom is the room below which the log says that letters wait.
const littleRoom = 1 << 20

// diskRooms is how many bytes letters may still take on the disks of the nodes.
type diskRooms struct {
	own    atomic.Uint64 // at the monitor's last check
	warned bool          // of little room, during this alarm. owner: the monitor

	mu     sync.Mutex
	others map[uint64]uint64 // as last told, less what was used since
}

// set records the room that another node has told.
func (r *diskRooms) set(node, room uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.others == nil {
		r.others = map[uint64]uint64{}
	}
	if r.others[node] = room; room == anyRoom {
		delete(r.others, node)
	}
}

// use takes bytes off the room of every other node, until it tells its room again.
func (r *diskRooms) use(bytes uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for node, room := range r.others {
		r.others[node] = room - min(room, bytes)
	}
}

// of returns the room of another node.
func (r *diskRooms) of(node uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if room, limited := r.others[node]; limited {
		return room
	}
	return anyRoom
}

// roomForLetters returns the least room for letters on this node and on those whose disk alarm is raised.
func (b *Broker) roomForLetters() uint64 {
	room := uint64(anyRoom)
	if b.config.DiskReserve > 0 {
		_, room, _ = b.measureDisk() // the monitor logs a failure
	}
	if b.alarms.Active() {
		b.alarms.Others(func(node uint64, k limits.Kind) {
			if k == limits.Disk {
				room = min(room, b.rooms.of(node))
			}
		})
	}
	return room
}

// measureDisk returns this node's free bytes, and how many of them letters may take.
func (b *Broker) measureDisk() (free, room uint64, err error) {
	limit, reserve := b.config.DiskFreeLimit, b.config.DiskReserve
	if bounds := b.bounds.Load(); bounds != nil {
		limit = bounds[1]
	}
	free, _, err = limits.DiskSpace(b.config.DataDir)
	if err != nil || limit == 0 || reserve == 0 {
		return free, anyRoom, err
	}
	var catchUp uint64
	if log, can := b.config.Log.(interface{ CatchUpReserve() uint64 }); can && b.config.Cluster != nil {
		catchUp = log.CatchUpReserve()
	}
	snapshot, _ := b.snapshotRoom() // without one, the space of letters is never freed
	left := max(leftByLetters(max(limit, reserve), reserve, catchUp), reserve/2+snapshot)
	return free, free - min(free, left), nil
}

// leftByLetters returns the free bytes at which letters wait. That is always below the alarm's limit, so that the space that they have left
// behind is being freed meanwhile. They leave the log its reserve, or else half of that limit. In a cluster they also keep clear of catchUp,
// below which a follower that is a little slower than the others would give up its copy, and have no room for a new one.
func leftByLetters(alarm, reserve, catchUp uint64) uint64 {
	left := min(reserve, alarm/2)
	if catchUp == 0 || catchUp >= alarm {
		return left
	}
	return max(left, catchUp+min(catchUp, alarm-catchUp)/2)
}

// diskKept returns how many bytes the log needs for its own writes while publishers are blocked.
func (b *Broker) diskKept() uint64 {
	_, snapshots := b.snapshotRoom()
	return b.config.DiskReserve + snapshots
}

func (b *Broker) snapshotRoom() (least, ample uint64) {
	if log, can := b.config.Log.(interface{ SnapshotRoom() (uint64, uint64) }); can {
		return log.SnapshotRoom()
	}
	return 0, 0
}

// DiskAlarmLimit returns the free bytes below which publishers are blocked just now: DiskFreeLimit, or more if the log needs more.
// It is 0 if there is no limit.
func (b *Broker) DiskAlarmLimit() uint64 {
	if _, disk := b.limits(); disk > 0 {
		return max(disk, b.diskKept())
	}
	return 0
}

// checkDisk returns the free bytes to the monitor, and during the alarm reports the room that they leave.
func (b *Broker) checkDisk() (uint64, error) {
	free, room, err := b.measureDisk()
	b.rooms.own.Store(room)
	if !b.alarms.Raised(limits.Disk) {
		b.rooms.warned = false
		return free, err
	}
	if b.peers != nil {
		b.peers.TellAlarms()
	}
	if room < littleRoom && !b.rooms.warned {
		b.rooms.warned = true
		b.config.Logger.Warn().Uint64("bytes", free).Msg("the disk is all but full: any dead letters, moved and delayed messages wait for space")
	}
	return free, err
}

// ownAlarms returns what the other nodes are told: this node's alarms, and during a disk alarm its room, if it holds copies of groups.
func (b *Broker) ownAlarms() (bits byte, room uint64) {
	for id := range *b.groups.open.Load() {
		if ownerOf(id) == 0 && b.alarms.Raised(limits.Disk) {
			return b.alarms.Bits(), b.rooms.own.Load()
		}
	}
	return b.alarms.Bits(), anyRoom
}

// otherAlarms records what another node has told.
func (b *Broker) otherAlarms(node uint64, bits byte, room uint64) {
	b.rooms.set(node, room)
	b.alarms.Other(node, bits)
}
