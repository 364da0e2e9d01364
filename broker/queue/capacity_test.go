package queue

import (
	"bytes"
	"errors"
	"math"
	"testing"
)

// worker is a queue with one consumer whose prefetch count is 1.
type worker struct {
	*world
	key SessionKey
}

func newWorker(t *testing.T) worker {
	w := worker{newWorld(t), SessionKey{1, 1}}
	w.set.Now = func() int64 { return w.now }
	w.do(w.key, declare(1, func(*Config) {}), &Attach{Queue: 1, Consumer: 1, Channel: 1, Window: 1 << 30, Prefetch: 1, Tag: "worker"})
	return w
}

func (w worker) publish(n int) {
	var b Batch
	m := plain("m")
	for i := range n {
		b.Publish(1, uint64(i), []ID{1}, &m)
	}
	w.apply(batchOf(w.key, 0, &b))
}

// work acknowledges a message after some milliseconds.
func (w worker) work(ms int64) {
	w.now += ms
	w.do(w.key, &Settle{Consumer: 1, To: Everything})
}

func (w worker) hasCapacity(when string, want, within float64) {
	w.t.Helper()
	if i, _ := w.set.Info(1); math.Abs(i.Capacity-want) > within {
		w.t.Fatalf("%s: capacity %v, want %v", when, i.Capacity, want)
	}
}

func TestAConsumerThatKeepsUpHasFullCapacity(t *testing.T) {
	w := newWorker(t)
	for range 10 {
		w.publish(1)
		w.hasCapacity("while it works", 1, 0)
		w.work(900)
	}
}

func TestCapacityIsTheShareOfTimeInWhichNoMessageWaits(t *testing.T) {
	w := newWorker(t)
	for round := range 200 { // the second message waits for a quarter of each round
		w.publish(2)
		w.work(50)
		if round > 100 {
			w.hasCapacity("after a wait", 0.75, 0.02)
		}
		w.work(50)
		w.now += 100
	}
}

// TestCapacityFollowsTheClock: a stuck consumer and an idle queue write no entries.
func TestCapacityFollowsTheClock(t *testing.T) {
	w := newWorker(t)
	w.publish(5)
	w.now += halfLifeMs
	w.hasCapacity("soon after the consumer is stuck", 0.5, 0)
	w.now += 60_000
	w.hasCapacity("stuck", 0, 0)
	w.do(w.key, &Purge{Queue: 1})
	w.now += halfLifeMs
	w.hasCapacity("soon after a purge", 0.5, 0)
	w.now += 60_000
	w.hasCapacity("idle", 1, 0)
	w.do(w.key, &Detach{Consumer: 1})
	w.hasCapacity("without consumers", 0, 0)
}

func TestCapacityOfAStuckConsumerAfterASnapshot(t *testing.T) {
	w := newWorker(t)
	w.publish(5)
	var snapshot bytes.Buffer
	if err := errors.Join(w.set.Snapshot(&snapshot), w.set.Restore(&snapshot)); err != nil {
		t.Fatal(err)
	}
	w.hasCapacity("restored", 0, 0)
	w.do(w.key, &Purge{Queue: 1})
	w.publish(1)
	w.now += 60_000
	w.hasCapacity("stuck again", 0, 0)
}
