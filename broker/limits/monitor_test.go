package limits

import (
	"testing"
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

// TestADiskThatFillsUpIsLookedAtMoreOften: the alarm has to come before the end, and a disk that is far from full, or at rest, costs nothing.
func TestADiskThatFillsUpIsLookedAtMoreOften(t *testing.T) {
	const limit = 50 << 20
	free := uint64(limit + 2*diskNear)
	m := &Monitor{Alarms: &Alarms{}, DiskLimit: limit, Logger: zerolog.Nop(), DiskFree: func() (uint64, error) { return free, nil }}
	for _, step := range []struct {
		takes uint64
		next  time.Duration
	}{{0, interval}, {diskNear / 2, interval}, {diskNear / 2, interval}, {1 << 20, hurry}, {0, hurry}, {diskNear / 2, hurry}} {
		free -= step.takes
		if next := m.look(); next != step.next {
			t.Errorf("%d MiB are left until the alarm, %d were just taken: the next look is after %v", (free-limit)>>20, step.takes>>20, next)
		}
	}
	for range int(interval/hurry) - 1 {
		m.look()
	}
	if next := m.look(); next != interval {
		t.Errorf("nothing happens on the disk, and it is looked at again after %v", next)
	}
}

// TestMemoryIsWatchedWhileTheDiskFillsUp, which a small disk does all the time.
func TestMemoryIsWatchedWhileTheDiskFillsUp(t *testing.T) {
	free, used := uint64(diskNear), uint64(0)
	m := &Monitor{
		Alarms: &Alarms{}, Logger: zerolog.Nop(), DiskLimit: 1, MemoryLimit: 100,
		DiskFree: func() (uint64, error) { free--; return free, nil }, Memory: func() (uint64, error) { return used, nil },
	}
	for _, used = range []uint64{0, 0, 101, 0} {
		for passed := time.Duration(0); passed < interval; {
			passed += m.look()
		}
		if raised := m.Alarms.Raised(Memory); raised != (used > m.MemoryLimit) {
			t.Errorf("%d of %d bytes are used, and the alarm is raised: %v", used, m.MemoryLimit, raised)
		}
	}
}

// TestSpaceIsAskedBackWhileTheDiskAlarmIsRaised, and only then.
func TestSpaceIsAskedBackWhileTheDiskAlarmIsRaised(t *testing.T) {
	free := uint64(85)
	m := &Monitor{
		Alarms: &Alarms{}, DiskLimit: 100, Logger: zerolog.Nop(), DiskFree: func() (uint64, error) { return free, nil },
		FreeDisk: func() { free += 10 },
	}
	for range 5 {
		m.Check()
	}
	if m.Alarms.Raised(Disk) || free != 105 {
		t.Errorf("%d bytes are free, and raised is %v", free, m.Alarms.Raised(Disk))
	}
}
