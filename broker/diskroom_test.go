package broker

import (
	"testing"

	"github.com/warrenmq/warren/broker/limits"
)

// TestLettersKeepToTheFullestDisk of the live nodes whose disk alarm is raised.
func TestLettersKeepToTheFullestDisk(t *testing.T) {
	const disk = 1 << limits.Disk
	var b Broker
	for _, step := range []struct {
		what string
		do   func()
		room uint64
	}{
		{"an older node raises its alarm", func() { b.otherAlarms(2, disk, anyRoom) }, anyRoom},
		{"two nodes tell their room", func() { b.otherAlarms(3, disk, 500); b.otherAlarms(4, disk, 900) }, 500},
		{"letters are sent", func() { b.rooms.use(600) }, 0},
		{"one tells its room again", func() { b.otherAlarms(3, disk, 400) }, 300},
		{"the other dies", func() { b.alarms.Keep(func(node uint64) bool { return node != 4 }) }, 400},
		{"the alarm is cleared", func() { b.otherAlarms(3, 0, anyRoom) }, anyRoom},
	} {
		step.do()
		if got := b.roomForLetters(); got != step.room {
			t.Errorf("%s: the room is %d, not %d", step.what, got, step.room)
		}
	}
}

// TestLettersStopBetweenTheAlarmAndTheReserves, in MiB.
func TestLettersStopBetweenTheAlarmAndTheReserves(t *testing.T) {
	for what, c := range map[string]struct{ alarm, reserve, catchUp, left uint64 }{
		"a single broker":              {160, 160, 0, 80},
		"a node with the defaults":     {160, 160, 80, 120},
		"a node with a high limit":     {2000, 160, 80, 160},
		"a small disk":                 {50, 15, 22, 33},
		"a small disk and a low limit": {15, 15, 22, 7},
	} {
		if got := leftByLetters(c.alarm, c.reserve, c.catchUp); got != c.left {
			t.Errorf("%s: letters leave %d, not %d", what, got, c.left)
		}
	}
}
