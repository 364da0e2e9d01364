package limits

import (
	"context"
	"time"

	"github.com/rs/zerolog"
)

// Monitor watches memory and disk.
type Monitor struct {
	Alarms *Alarms
	// Memory returns the bytes the process holds. Above MemoryLimit the alarm is raised; 0: no limit.
	Memory      func() (uint64, error)
	MemoryLimit uint64
	// Relieve returns unused memory to the system. It is called before the alarm is raised, and periodically while it is, because an idle
	// process frees nothing by itself. May be nil.
	Relieve func()
	// Spare returns the most bytes that Relieve could free. Relieve is slow, and is skipped if that would not be enough. Nil: it is never skipped.
	Spare func() uint64
	// FreeMemory drops data that can be read from the disk again. It is called at each check while the alarm is raised. May be nil.
	FreeMemory func()
	// DiskFree returns the bytes free on the data directory's disk. Below DiskLimit the alarm is raised; 0: no limit.
	DiskFree  func() (uint64, error)
	DiskLimit uint64
	// DiskKept returns how many bytes the broker needs for its own writes just now. It replaces a DiskLimit that is set and smaller. May be nil.
	DiskKept func() uint64
	// FreeDisk reclaims unused disk space. It is called at each check while the alarm is raised, and now and then while it is near. May be nil.
	FreeDisk func()
	// MemoryFilling and DiskFilling are signalled whenever the broker has put a few more megabytes there. It is then checked at once, so that
	// no rate outruns the alarm. They may be nil.
	MemoryFilling, DiskFilling <-chan struct{}
	Logger                     zerolog.Logger

	unknown  [kinds]bool   // the last measurement failed
	relieved int           // checks since Relieve
	near     int           // checks near the disk alarm since it was last raised
	left     uint64        // bytes until the disk alarm at the last check; 0: it is raised, or there is no limit
	since    time.Duration // since the last memory check
}

// interval is how often a Monitor checks: often enough for publishing to resume seconds after space is freed.
const interval = time.Second

// Another program can fill the disk within one interval. So it is checked again before writes at diskSpeed could reach the alarm, but no sooner than after pollMin.
const (
	diskSpeed = 512 << 20 // bytes per interval
	pollMin   = 50 * time.Millisecond
)

// relieveEvery is the number of checks between calls of Relieve while the alarm is raised.
const relieveEvery = 10

// Run watches until the context ends.
func (m *Monitor) Run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
			timer.Reset(m.poll())
		case <-m.MemoryFilling:
			if !m.Alarms.Raised(Memory) {
				m.checkMemory()
			}
		case <-m.DiskFilling:
			m.diskFilled()
		case <-ctx.Done():
			return
		}
	}
}

// poll checks once and returns the delay until the next check. Extra checks of a nearly full disk do not check memory.
func (m *Monitor) poll() time.Duration {
	if m.since == 0 {
		m.Check()
	} else {
		m.checkDisk()
	}
	next := interval - m.since
	if m.left > 0 && m.left < diskSpeed {
		next = min(next, max(interval*time.Duration(m.left)/diskSpeed, pollMin))
	}
	m.since = (m.since + next) % interval
	return next
}

// Check checks memory and disk once.
func (m *Monitor) Check() {
	m.checkMemory()
	m.checkDisk()
	if m.FreeDisk != nil && m.freeDiskDue() {
		m.FreeDisk()
	}
}

func (m *Monitor) checkMemory() {
	if m.MemoryLimit == 0 || m.Memory == nil {
		return
	}
	used, err := m.Memory()
	if err == nil && used > m.MemoryLimit && m.reliefSuffices(used) && m.relieve() {
		used, err = m.Memory()
	}
	m.setAlarm(Memory, err, used > m.MemoryLimit, used, m.MemoryLimit)
	if m.FreeMemory != nil && used > m.MemoryLimit {
		m.FreeMemory()
	}
}

func (m *Monitor) checkDisk() {
	if m.DiskLimit == 0 || m.DiskFree == nil {
		return
	}
	free, err := m.DiskFree()
	limit := m.DiskLimit
	if m.DiskKept != nil {
		limit = max(limit, m.DiskKept())
	}
	m.setAlarm(Disk, err, free < limit, free, limit)
	m.left = max(free+1, limit) - limit
}

// NearShare sets the margin, 1/NearShare, within which a resource is near its alarm. The doctor warns of that.
const NearShare = 5

// nearMost is about as much as the store may leave unreclaimed. Further from the alarm, to reclaim it would only cost throughput.
const nearMost = 128 << 20

// nearEvery is the number of checks between calls of FreeDisk, once the alarm has been near for as many. While publishers go on, each call
// costs a compaction of the whole store's keys.
const nearEvery = 10

// freeDiskDue counts a check, and reports whether it should call FreeDisk.
func (m *Monitor) freeDiskDue() bool {
	if m.Alarms.Raised(Disk) {
		m.near = 0
		return true
	}
	if m.left == 0 || m.left > min(m.DiskLimit/NearShare, nearMost) {
		return false
	}
	m.near++
	return m.near < nearEvery || m.near%nearEvery == 0
}

// reliefSuffices reports whether memory would be within its limit if Relieve freed all that it can.
func (m *Monitor) reliefSuffices(used uint64) bool {
	return m.Spare == nil || used <= m.MemoryLimit+m.Spare()
}

// relieve calls Relieve, unless the alarm is raised and it was called recently.
func (m *Monitor) relieve() bool {
	if m.relieved++; m.Relieve == nil || m.relieved < relieveEvery && m.Alarms.Raised(Memory) {
		return false
	}
	m.relieved = 0
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.Relieve()
	}()
	m.watchUntil(done)
	return true
}

// overShare sets the margin, 1/overShare of the limit, beyond which the memory alarm does not wait for Relieve.
const overShare = 8

// watchUntil raises the alarms that cannot wait for Relieve to be done. With a large heap that takes seconds, and publishers go on.
func (m *Monitor) watchUntil(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-m.MemoryFilling:
			if used, err := m.Memory(); err == nil && used > m.MemoryLimit+m.MemoryLimit/overShare {
				m.setAlarm(Memory, nil, true, used, m.MemoryLimit)
			}
		case <-m.DiskFilling:
			m.diskFilled()
		}
	}
}

// diskFilled checks the disk after more was written to it, unless its alarm is raised.
func (m *Monitor) diskFilled() {
	if !m.Alarms.Raised(Disk) {
		m.checkDisk()
	}
}

func (m *Monitor) setAlarm(k Kind, err error, low bool, have, limit uint64) {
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
