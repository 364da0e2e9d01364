package queue

import (
	"fmt"
	"testing"
)

// metered is a set that counts what two sessions do: one publishes, the other consumes.
func metered(t testing.TB) *bench {
	w := newBench()
	w.commands(t, &Meter{On: true}, &Identify{Account{"/", "reader"}}, declare(1, nil), &Attach{Queue: 1, Consumer: 1, NoAck: true, Window: 1 << 30})
	w.apply(t, w.batch(SessionKey{1, 2}, func(b *Batch) { b.Add(&Identify{Account{"/", "writer"}}) }))
	return w
}

// TestCountingDoesNotAllocate for each burst.
func TestCountingDoesNotAllocate(t *testing.T) {
	w := metered(t)
	publish := w.batch(SessionKey{1, 2}, burstOf(30, true, 1))
	credit := w.batch(SessionKey{1, 1}, func(batch *Batch) { batch.Add(&Credit{Consumer: 1, Bytes: 250000}) })
	if allocs := testing.AllocsPerRun(1000, func() { w.apply(t, publish, credit) }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
	hours, _ := w.set.Usage()
	if sum := total(hours); sum[Account{"/", "writer"}].Published != 30*1001 || sum[Account{"/", "reader"}].Delivered != 30*1001 {
		t.Errorf("%+v", sum)
	}
}

// TestHoursAreClosedByTheLog: by the first entry behind them. Until there is one, the hour is due.
func TestHoursAreClosedByTheLog(t *testing.T) {
	w := metered(t)
	w.apply(t, w.batch(SessionKey{1, 2}, burstOf(3, false, 1)))
	if closed, due := w.set.ClosedUsage(HourMs - 1); len(closed) != 0 || due {
		t.Errorf("%+v, due: %v", closed, due)
	}
	if closed, due := w.set.ClosedUsage(HourMs); len(closed) != 0 || !due {
		t.Errorf("%+v, due: %v", closed, due)
	}
	w.entry.Time = 5*HourMs + 1
	w.apply(t, w.batch(SessionKey{1, 2}, burstOf(4, false, 1)))
	closed, due := w.set.ClosedUsage(5*HourMs + 2)
	if len(closed) != 1 || closed[0].Hour != 0 || total(closed)[Account{"/", "writer"}].Published != 3 || due {
		t.Errorf("%+v, due: %v", closed, due)
	}
	taken := w.set.TakeUsage()
	if len(taken) != 2 || taken[1].Hour != 5 || total(taken)[Account{"/", "writer"}].Published != 7 {
		t.Errorf("%+v", taken)
	}
	w.apply(t, w.batch(SessionKey{1, 2}, burstOf(2, false, 1)))
	if left := w.set.TakeUsage(); total(left)[Account{"/", "writer"}].Published != 2 {
		t.Errorf("%+v", left)
	}
}

// BenchmarkCounting is BenchmarkPublishBurst, alike, with and without counting.
func BenchmarkCounting(b *testing.B) {
	for _, on := range []bool{false, true} {
		b.Run(fmt.Sprint(on), func(b *testing.B) {
			w := metered(b)
			w.commands(b, &Meter{On: on})
			publish := w.batch(SessionKey{1, 2}, burstOf(1, false, 1))
			credit := w.batch(SessionKey{1, 1}, func(batch *Batch) { batch.Add(&Credit{Consumer: 1, Bytes: 250}) })
			for b.Loop() {
				w.apply(b, publish, credit)
			}
		})
	}
}

// TestUnsentDeliveriesAreSubtractedInTheHourOfTheirReturn: a closed hour does not change, and the sum is right.
func TestUnsentDeliveriesAreSubtractedInTheHourOfTheirReturn(t *testing.T) {
	w, reader := newBench(), Account{"/", "reader"}
	w.commands(t, &Meter{On: true}, &Identify{reader}, declare(1, nil), &Attach{Queue: 1, Consumer: 1, Window: 1 << 30})
	w.apply(t, w.batch(SessionKey{1, 2}, burstOf(3, false, 1)))
	w.entry.Time = HourMs
	w.commands(t, &Detach{Consumer: 1}, &Return{Consumer: 1, From: 2, To: Everything, Cause: CauseUndelivered})
	hours, _ := w.set.Usage()
	if len(hours) != 2 || total(hours[:1])[reader].Delivered != 3 || total(hours[1:])[reader].Delivered != -2 {
		t.Errorf("%+v", hours)
	}
}
