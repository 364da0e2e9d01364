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
