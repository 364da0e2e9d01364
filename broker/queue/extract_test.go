package queue

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker/queue/runs"
	"github.com/warrenmq/warren/store/format"
)

// TestTakingOutOfTheMiddle of a queue whose runs are packed: what is not wanted stays, in its order, also after a restart.
func TestTakingOutOfTheMiddle(t *testing.T) {
	w := newWorld(t)
	w.do(SessionKey{}, &Declare{Queue: 1, Config: DefaultConfig()})
	const entries, each = 30, 100
	var all []string
	for i := range entries {
		var b Batch
		for n := range each {
			m := plain(fmt.Sprint(i*each+n, ":", strings.Repeat("x", n%3)))
			all = append(all, fmt.Sprint(i*each+n))
			b.Publish(0, 0, []ID{1}, &m)
		}
		w.apply(batchOf(SessionKey{}, 0, &b))
	}
	w.do(SessionKey{}, &StartJob{Queue: 1, Task: []byte("some")})
	step := &Move{Queue: 1, Job: 1, To: runs.Place{Index: 1000}, Targets: []Target{{Queues: []ID{2}}}}
	var moved, kept []string
	list, _ := w.set.Look(1, runs.Place{}, 1<<30)
	at := 0
	for _, one := range list {
		for ; one.Count > 0; one.Skip(1) {
			if wanted := at >= 500 && at < 2700 && (at%3 == 0 || at/each == 9); wanted {
				step.Parts = append(step.Parts, runs.Part{Place: one.Place, Stride: one.Stride, Count: 1})
				moved = append(moved, all[at])
			} else {
				kept = append(kept, all[at])
			}
			at++
		}
	}
	w.do(SessionKey{}, step)
	w.do(SessionKey{}, step) // a step that comes twice does nothing
	w.set = restored(t, snapshot(t, w.set), w.account)
	w.check()
	var left, gone []string
	rest, _ := w.set.Look(1, runs.Place{}, 1<<30)
	for _, one := range rest {
		left = append(left, w.names(one.Index, one.Offset, one.Stride, one.Count)...)
	}
	w.set.Outbox(1, 0, func(d DeadLetter) bool {
		if d.To == nil || d.Reason != Moved {
			t.Errorf("%+v", d)
		}
		gone = append(gone, w.names(d.Index, d.Offset, d.Stride, d.Count)...)
		return true
	})
	if !slices.Equal(left, kept) || !slices.Equal(gone, moved) {
		t.Errorf("%d stay, should be %d; %d are moved, should be %d", len(left), len(kept), len(gone), len(moved))
	}
	if j := w.set.Jobs(1)[0]; j.State != JobRunning || j.Moving != int64(len(moved)) || j.Total != entries*each || !bytes.Equal(j.Task, []byte("some")) {
		t.Errorf("%+v", j)
	}
	w.do(SessionKey{}, &Forwarded{Queue: 1, To: Everything})
	if j := w.set.Jobs(1)[0]; j.State != JobDone || j.Moving != 0 || j.Moved != int64(len(moved)) {
		t.Errorf("%+v", j)
	}
}

// TestAJobDoesNotCountTheLettersOfAFormerQueue that had its ID, and a job of its number.
func TestAJobDoesNotCountTheLettersOfAFormerQueue(t *testing.T) {
	w := newWorld(t)
	moveOne := func() {
		var b Batch
		m := plain("m")
		b.Publish(0, 0, []ID{1}, &m)
		w.do(SessionKey{}, declare(1, nil))
		w.apply(batchOf(SessionKey{}, 0, &b))
		step := &Move{Queue: 1, Job: 1, To: runs.Place{Index: 1000}, Targets: []Target{{Queues: []ID{2}}}}
		list, _ := w.set.Look(1, runs.Place{}, 1)
		step.Take(&list[0], 0)
		w.do(SessionKey{}, &StartJob{Queue: 1}, step)
	}
	w.do(SessionKey{}, &Raise{Format: format.V3})
	moveOne()
	w.do(SessionKey{}, &Delete{Queue: 1})
	moveOne()
	w.do(SessionKey{}, &TakeBack{Queue: 1, To: Everything})
	if j := w.set.job(1, 1); j.Moving != 0 || j.Stayed.Total() != 1 || j.State != JobDone {
		t.Errorf("%+v", j)
	}
}
