package limits

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/topology"
)

// TestARateIsKeptOverTenSeconds whatever comes, and however much at a time: 5 % too much at most.
func TestARateIsKeptOverTenSeconds(t *testing.T) {
	for _, limit := range []int{1, 100, 10_000} {
		for _, piece := range []int{1, 7, limit, 10 * limit} {
			synctest.Test(t, func(t *testing.T) {
				r := NewRate(Key{What: topology.PublishRate}, int64(limit))
				time.Sleep(time.Hour) // a pause gives no more than a burst
				taken := 0
				for began := time.Now(); time.Since(began) < 10*time.Second; {
					d := r.Take(time.Now(), piece)
					taken += piece
					for rest := d.Rest(time.Now()); rest > 0; rest = d.Rest(time.Now()) {
						time.Sleep(rest)
					}
				}
				most := 10*limit + limit/2 + piece + limit/100
				if taken > most || taken < 10*limit {
					t.Errorf("limit %d, %d at a time: %d in ten seconds", limit, piece, taken)
				}
			})
		}
	}
}

// TestAChangedLimitHoldsForThoseWhoWait: they ask again.
func TestAChangedLimitHoldsForThoseWhoWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRate(Key{}, 10)
		d := r.Take(time.Now(), 1000)
		if rest := d.Rest(time.Now()); rest != restMost {
			t.Errorf("%v", rest)
		}
		r.set(10_000, 1)
		if rest := d.Rest(time.Now()); rest != 0 {
			t.Errorf("with a higher limit: %v", rest)
		}
		d = r.Take(time.Now(), 100_000)
		if d.Rest(time.Now()) == 0 {
			t.Error("the limit is passed")
		}
		r.set(0, 1)
		if rest := d.Rest(time.Now()); rest != 0 {
			t.Errorf("without a limit: %v", rest)
		}
	})
}

// TestWhoWouldWaitTooLongIsRefused, and takes nothing from those who come later.
func TestWhoWouldWaitTooLongIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRate(Key{}, 10)
		taken := 0
		for range 10_000 {
			if _, ok := r.Try(time.Now(), 1); ok {
				taken++
			}
		}
		if taken != 25 { // half a second's worth at once, and two seconds' worth that wait
			t.Errorf("%d are taken", taken)
		}
		time.Sleep(time.Second)
		if _, ok := r.Try(time.Now(), 1); !ok {
			t.Error("who comes a second later is refused")
		}
		r = NewRate(Key{}, 1)
		r.set(1, 0) // other nodes have all of it
		if _, ok := r.Try(time.Now(), 1); !ok {
			t.Error("who is the first to come to a node is refused")
		}
	})
}

// TestWhoComesToANodeWithoutAShareWaits for it, as far as an equal part of the limit would let it in within its patience.
func TestWhoComesToANodeWithoutAShareWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Rates{}
		r.Divide(1, 1<<20)
		r.Alive(map[uint64]uint64{1: 1 << 20, 2: 1 << 20})
		rate, taken := r.add(Key{}, "w", 10), 0
		for range 100 {
			if d, ok := r.try(rate, time.Now()); ok {
				r.Hold(d, time.Now(), "", "")
				taken++
			}
		}
		if taken < 9 || taken > 10 {
			t.Errorf("%d wait, not two seconds' worth of half the limit", taken)
		}
	})
}

// TestALoweredLimitDoesNotChargeTheOldBurst, which would take hours to leak.
func TestALoweredLimitDoesNotChargeTheOldBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRate(Key{}, 100_000)
		d := r.Take(time.Now(), 50_001)
		r.set(10, 1)
		if rest := d.Rest(time.Now()).Round(time.Millisecond); rest != 100*time.Millisecond {
			t.Errorf("one message beyond the burst waits for %v", rest)
		}
		if _, taken := r.Try(time.Now(), 1); !taken {
			t.Error("the next caller is refused")
		}
	})
}
