package limits

import (
	"context"
	"time"

	"github.com/rs/zerolog"
)

// Monitor watches memory and disk.
type Monitor struct {
	Alarms *Alarms
	// Memory returns the bytes the process holds; MemoryLimit is from where on that is too much. 0: no limit.
	Memory      func() (uint64, error)
	MemoryLimit uint64
	// Relieve gives memory back that the process holds and does not need. It is asked before the alarm is raised, and now and
	// then while it is: nothing is freed by itself in a process that does nothing. Nil: there is no way.
	Relieve func()
	// Spare returns the bytes that Relieve could give back at most: Relieve takes a while, and is not asked where that is too little. Nil: all.
	Spare func() uint64
	// DiskFree returns the bytes free on the data directory's disk; DiskLimit is how many there must be. 0: no limit.
	DiskFree  func() (uint64, error)
	DiskLimit uint64
	// FreeDisk has space on the disk given back that nobody needs. It is asked at each check while the alarm is raised. Nil: there is no way.
	FreeDisk func()
	Logger   zerolog.Logger

	unknown  [kinds]bool   // it could not be measured when it was last looked at
	relieved int           // checks since Relieve
	left     uint64        // bytes until the disk alarm, when it was last looked at; 0: it is raised, or there is no limit
	since    time.Duration // that memory was looked at
}

// interval is how often a Monitor looks: often enough for publishing to resume seconds after space has returned.
const interval = time.Second

// A fast disk can be full within an interval. So it is looked at again before writes of diskSpeed could reach the alarm, but no sooner
// than after hurry.
const (
	diskSpeed = 512 << 20 // bytes an interval
	hurry     = 50 * time.Millisecond
)

// relieveEvery is how many checks are made before Relieve is asked again.
const relieveEvery = 10

// Run watches until the context ends.
func (m *Monitor) Run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		timer.Reset(m.look())
	}
}

// look looks once, and gives when to look again. In a hurry it looks at memory no more often than otherwise.
func (m *Monitor) look() time.Duration {
	if m.since == 0 {
		m.Check()
	} else {
		m.checkDisk()
	}
	next := interval - m.since
	if m.left > 0 && m.left < diskSpeed {
		next = min(next, max(interval*time.Duration(m.left)/diskSpeed, hurry))
	}
	m.since = (m.since + next) % interval
	return next
}

// Check looks once.
func (m *Monitor) Check() {
	if m.MemoryLimit > 0 && m.Memory != nil {
		used, err := m.Memory()
		if err == nil && used > m.MemoryLimit && m.couldDo(used) && m.relieve() {
			used, err = m.Memory()
		}
		m.judge(Memory, err, used > m.MemoryLimit, used, m.MemoryLimit)
	}
	m.checkDisk()
	if m.FreeDisk != nil && m.Alarms.Raised(Disk) {
		m.FreeDisk()
	}
}

func (m *Monitor) checkDisk() {
	if m.DiskLimit == 0 || m.DiskFree == nil {
		return
	}
	free, err := m.DiskFree()
	m.judge(Disk, err, free < m.DiskLimit, free, m.DiskLimit)
	m.left = max(free+1, m.DiskLimit) - m.DiskLimit
}

// couldDo reports whether memory would be below its limit if Relieve gave back all that it can.
func (m *Monitor) couldDo(used uint64) bool {
	return m.Spare == nil || used <= m.MemoryLimit+m.Spare()
}

// relieve asks Relieve, unless it was asked just now.
func (m *Monitor) relieve() bool {
	if m.relieved++; m.Relieve == nil || m.relieved < relieveEvery && m.Alarms.Raised(Memory) {
		return false
	}
	m.relieved = 0
	m.Relieve()
	return true
}

func (m *Monitor) judge(k Kind, err error, low bool, have, limit uint64) {
	if err != nil && !m.unknown[k] {
		m.Logger.Warn().Err(err).Stringer("alarm", k).Msg("cannot be measured")
	}
	if m.unknown[k] = err != nil; err != nil {
		return
	}
	if !m.Alarms.Set(k, low) {
		return
	}
	if low {
		m.Logger.Warn().Stringer("alarm", k).Uint64("bytes", have).Uint64("limit", limit).Msg("alarm raised: publishers are blocked")
		return
	}
	m.Logger.Info().Stringer("alarm", k).Uint64("bytes", have).Uint64("limit", limit).Msg("alarm cleared")
}
