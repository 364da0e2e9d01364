package clustered

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// TestFencesLeaveRoomForChanges, however many deletions have failed. No deletion waits for more than a second.
func TestFencesLeaveRoomForChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fences, served atomic.Int64
		w := newWaiters()
		go w.serve(t.Context(), fenceEvery, func(context.Context) bool { fences.Add(1); return true })
		for range 500 {
			w.add(func() { served.Add(1) })
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		if fences.Load() > 6 || served.Load() != 500 {
			t.Errorf("%d fences in 5 s have served %d of 500", fences.Load(), served.Load())
		}
	})
}
