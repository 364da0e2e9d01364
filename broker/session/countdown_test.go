package session

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestALoginEndsByTheSystemClock, also if that is set, or the machine is suspended.
func TestALoginEndsByTheSystemClock(t *testing.T) {
	for _, jump := range []time.Duration{0, 2 * time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var jumped atomic.Int64
			began, ended := time.Now(), make(chan time.Duration)
			left := func() time.Duration { return time.Hour - time.Since(began) - time.Duration(jumped.Load()) }
			startCountdown(left, func() { ended <- time.Since(began) })
			startCountdown(left, func() { t.Error("a renewed login has ended") }).stop()
			jumped.Store(int64(jump))
			if got, want := <-ended, max(time.Hour-jump, countdownStep); got != want {
				t.Errorf("with a jump of %v it ends after %v, want %v", jump, got, want)
			}
		})
	}
}
