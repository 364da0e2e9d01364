//go:build linux || darwin

package clustered

import (
	"time"

	"golang.org/x/sys/unix"
)

// sinceBoot is a clock that runs while the machine is suspended.
func sinceBoot() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(bootClock, &t) // it fails only for unknown clocks
	return time.Duration(t.Nano())
}
