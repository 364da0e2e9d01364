package limits

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
)

// TestTheMemoryAlarmComesWhenNothingCanBeGivenBack: what the process holds and does not need raises no alarm, and what it
// no longer needs clears one.
func TestTheMemoryAlarmComesWhenNothingCanBeGivenBack(t *testing.T) {
	needed, held := uint64(50), uint64(50)
	asked := 0
	m := &Monitor{
		Alarms: &Alarms{}, MemoryLimit: 100, Logger: zerolog.Nop(), Memory: func() (uint64, error) { return held, nil },
		Relieve: func() { asked, held = asked+1, needed },
	}
	check := func(raised bool) {
		t.Helper()
		if m.Check(); m.Alarms.Raised(Memory) != raised {
			t.Errorf("%d bytes held, %d needed: raised is %v", held, needed, !raised)
		}
	}
	if check(false); asked != 0 {
		t.Error("memory is given back without need")
	}
	held = 150
	check(false)
	needed, held = 120, 150
	check(true)
	needed, asked = 60, 0
	for range relieveEvery - 1 {
		check(true)
	}
	if check(false); asked != 1 {
		t.Errorf("asked %d times to give memory back", asked)
	}
}

// TestNoTimeIsLostOnMemoryThatCannotBeGivenBack: publishers are blocked at once where the limit is below what the process needs in any case.
func TestNoTimeIsLostOnMemoryThatCannotBeGivenBack(t *testing.T) {
	asked := 0
	m := &Monitor{
		Alarms: &Alarms{}, MemoryLimit: 100, Logger: zerolog.Nop(), Memory: func() (uint64, error) { return 150, nil },
		Relieve: func() { asked++ }, Spare: func() uint64 { return 49 },
	}
	if m.Check(); !m.Alarms.Raised(Memory) || asked != 0 {
		t.Errorf("raised is %v, and it was asked %d times to give memory back", m.Alarms.Raised(Memory), asked)
	}
	m.MemoryLimit, m.Alarms = 101, &Alarms{}
	if m.Check(); asked != 1 {
		t.Errorf("it was asked %d times to give memory back, which could be enough", asked)
	}
}

// TestAFastDiskIsLookedAtInTime: however much is left, and though nothing was written before, full speed does not get far beyond the
// alarm. A disk that is far from it, or beyond, is looked at no more often than memory.
func TestAFastDiskIsLookedAtInTime(t *testing.T) {
	const limit = 1 << 30
	written := func(d time.Duration) uint64 { return uint64(diskSpeed * d / interval) }
	for _, left := range []uint64{0, 1 << 20, 100 << 20, diskSpeed - 1, diskSpeed, 5*diskSpeed + 1} {
		free := limit + left
		m := &Monitor{Alarms: &Alarms{}, Logger: zerolog.Nop(), DiskLimit: limit, DiskFree: func() (uint64, error) { return free, nil }}
		next := m.poll()
		if left >= diskSpeed && next != interval {
			t.Errorf("%d MiB are left, and the next look is after %v", left>>20, next)
		}
		for ; !m.Alarms.Raised(Disk); next = m.poll() {
			free -= written(next)
		}
		if beyond := limit - free; beyond > written(pollMin)+1 {
			t.Errorf("%d MiB were left, and %d more were written", left>>20, beyond>>20)
		}
		if next = m.poll(); next != interval {
			t.Errorf("under the alarm the next look is after %v", next)
		}
	}
}

// TestNoRateOutrunsAnAlarm: here memory and disk are filled in no time at all.
func TestNoRateOutrunsAnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var taken atomic.Uint64
		filling := [kinds]chan struct{}{make(chan struct{}), make(chan struct{})}
		m := &Monitor{
			Alarms: &Alarms{}, Logger: zerolog.Nop(), MemoryLimit: 1 << 30, DiskLimit: 1 << 30, MemoryFilling: filling[Memory], DiskFilling: filling[Disk],
			Memory: func() (uint64, error) { return taken.Load(), nil }, DiskFree: func() (uint64, error) { return 10<<30 - taken.Load(), nil },
		}
		go m.Run(t.Context())
		synctest.Wait()
		taken.Store(10 << 30)
		for _, k := range []Kind{Memory, Disk} {
			filling[k] <- struct{}{}
			if synctest.Wait(); !m.Alarms.Raised(k) {
				t.Errorf("the %v alarm waits for the clock", k)
			}
		}
	})
}

// TestAlarmsDoNotWaitForASlowCollection: publishers go on meanwhile. Memory just above its limit does wait, since that may be garbage.
func TestAlarmsDoNotWaitForASlowCollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var used, free atomic.Uint64
		used.Store(801)
		free.Store(801)
		memory, disk, collected := make(chan struct{}, 1), make(chan struct{}, 1), make(chan struct{})
		m := &Monitor{
			Alarms: &Alarms{}, Logger: zerolog.Nop(), MemoryLimit: 800, DiskLimit: 800, MemoryFilling: memory, DiskFilling: disk,
			Memory: func() (uint64, error) { return used.Load(), nil }, DiskFree: func() (uint64, error) { return free.Load(), nil },
			Relieve: func() { <-collected },
		}
		go m.Run(t.Context())
		synctest.Wait()
		for _, step := range []struct {
			used, free uint64
			raised     bool
		}{{900, 800, false}, {901, 799, true}} {
			used.Store(step.used)
			free.Store(step.free)
			signal(memory)
			signal(disk)
			if synctest.Wait(); m.Alarms.Raised(Memory) != step.raised || m.Alarms.Raised(Disk) != step.raised {
				t.Errorf("%+v: the memory alarm is %v, the disk alarm %v", step, m.Alarms.Raised(Memory), m.Alarms.Raised(Disk))
			}
		}
		used.Store(700)
		close(collected)
		if synctest.Wait(); m.Alarms.Raised(Memory) {
			t.Error("the memory alarm outlasts a collection that has freed enough")
		}
	})
}

func signal(filling chan<- struct{}) {
	select {
	case filling <- struct{}{}:
	default:
	}
}

// TestMemoryIsWatchedWhileTheDiskFillsUp, which a small disk does all the time.
func TestMemoryIsWatchedWhileTheDiskFillsUp(t *testing.T) {
	free, used := uint64(diskSpeed/8), uint64(0)
	m := &Monitor{
		Alarms: &Alarms{}, Logger: zerolog.Nop(), DiskLimit: 1, MemoryLimit: 100,
		DiskFree: func() (uint64, error) { free--; return free, nil }, Memory: func() (uint64, error) { return used, nil },
	}
	for _, used = range []uint64{0, 0, 101, 0} {
		for passed := time.Duration(0); passed < interval; {
			passed += m.poll()
		}
		if raised := m.Alarms.Raised(Memory); raised != (used > m.MemoryLimit) {
			t.Errorf("%d of %d bytes are used, and the alarm is raised: %v", used, m.MemoryLimit, raised)
		}
	}
}

// TestMemoryIsAskedBackWhileItsAlarmIsRaised, and only then.
func TestMemoryIsAskedBackWhileItsAlarmIsRaised(t *testing.T) {
	used := uint64(115)
	m := &Monitor{
		Alarms: &Alarms{}, MemoryLimit: 100, Logger: zerolog.Nop(), Memory: func() (uint64, error) { return used, nil },
		FreeMemory: func() { used -= 10 },
	}
	for range 5 {
		m.Check()
	}
	if m.Alarms.Raised(Memory) || used != 95 {
		t.Errorf("%d bytes are used, and raised is %v", used, m.Alarms.Raised(Memory))
	}
}

// TestSpaceIsAskedBackWhileTheDiskAlarmIsRaisedOrNear, and only then.
func TestSpaceIsAskedBackWhileTheDiskAlarmIsRaisedOrNear(t *testing.T) {
	free := uint64(85)
	m := &Monitor{
		Alarms: &Alarms{}, DiskLimit: 100, Logger: zerolog.Nop(), DiskFree: func() (uint64, error) { return free, nil },
		FreeDisk: func() { free += 10 },
	}
	for range 5 {
		m.Check()
	}
	if m.Alarms.Raised(Disk) || free != 125 {
		t.Errorf("%d bytes are free, and raised is %v", free, m.Alarms.Raised(Disk))
	}
}

// TestWhatCannotBeMeasuredIsSaidOnce each time that begins: some file systems never tell how much is free.
func TestWhatCannotBeMeasuredIsSaidOnce(t *testing.T) {
	var said strings.Builder
	var failure error
	m := &Monitor{Alarms: &Alarms{}, DiskLimit: 100, Logger: zerolog.New(&said), DiskFree: func() (uint64, error) { return 200, failure }}
	for _, failure = range []error{errors.ErrUnsupported, errors.ErrUnsupported, nil, errors.ErrUnsupported, errors.ErrUnsupported} {
		m.Check()
	}
	if strings.Count(said.String(), "cannot be measured") != 2 {
		t.Errorf("the log has %s", said.String())
	}
}

// TestSpaceIsSeldomAskedBackWhileTheAlarmStaysNear, until it is raised again.
func TestSpaceIsSeldomAskedBackWhileTheAlarmStaysNear(t *testing.T) {
	m := &Monitor{Alarms: &Alarms{}, DiskLimit: 100, Logger: zerolog.Nop()}
	for _, c := range []struct{ free, checks, calls uint64 }{{110, 10, 10}, {110, 100, 10}, {90, 20, 20}, {110, 10, 10}} {
		calls := uint64(0)
		m.DiskFree, m.FreeDisk = func() (uint64, error) { return c.free, nil }, func() { calls++ }
		for range c.checks {
			m.Check()
		}
		if calls != c.calls {
			t.Errorf("%+v: %d calls", c, calls)
		}
	}
}
