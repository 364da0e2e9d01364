package link

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/broker/queue"
)

// TestWhateverFailsForAWhile is TestWhateverBreaks with faults that last: lanes refuse or delay in one direction, commits wait, and reads fail.
// No change of leader at the end makes up for what is stuck.
func TestWhateverFailsForAWhile(t *testing.T) {
	for n := *seed; n < *seed+(*seeds+2)/3; n++ { // each takes longer
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, random := newWorld(t), rand.New(rand.NewPCG(n, 2))
				id := w.declare("q")
				producer, consumer := w.session(1+random.Uint64N(4), 100), w.session(1+random.Uint64N(4), 200)
				attachAt := 4 * random.Uint64N(20)
				for sent := uint64(0); sent < messages; sent += 4 {
					if sent == attachAt {
						consumer.do(&queue.Attach{Queue: id, Consumer: 1, Request: 1, Channel: 1, Window: window})
					}
					producer.publish(id, sent+1, sent+4)
					consumer.settle()
					w.disturb(random)
					time.Sleep(time.Duration(random.IntN(4)) * 50 * time.Millisecond)
				}
				w.disturbLanes(func() bool { return false })
				w.log.hold(false)
				wantAllOnce(t, producer, consumer)
			})
		})
	}
}

// disturb begins or ends some fault.
func (w *world) disturb(random *rand.Rand) {
	sometimes := func() bool { return random.IntN(5) == 0 }
	switch random.IntN(10) {
	case 0:
		w.log.lead(1+random.Uint64N(3), random.IntN(3))
	case 1:
		w.log.cold.Store(!sometimes())
		w.log.badReads.Store(random.Int32N(3))
	case 2, 3:
		w.log.hold(sometimes())
	default:
		w.disturbLanes(sometimes)
	}
}

// disturbLanes decides anew for each lane whether it is broken, and whether it delays.
func (w *world) disturbLanes(faulty func() bool) {
	for i := range uint64(16) {
		if from, to := 1+i/4, 1+i%4; from != to {
			w.network.setBroken(from, to, faulty())
			w.network.line(from, to).hold(faulty())
		}
	}
}
