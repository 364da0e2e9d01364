package raftlog

import (
	"runtime"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

// draining is ten queues that were filled together, with 19 MiB in all.
type draining struct {
	*burstLog
	t      *testing.T
	node   *node
	timers chan func()
}

// newDraining returns a backlog of which three queues were drained in turn, and checks that it was not copied.
func newDraining(t *testing.T) *draining {
	t.Helper()
	d := &draining{t: t, node: start(t, vfs.NewMem(), Options{GarbageBytes: 1 << 20}), timers: make(chan func(), 1)}
	t.Cleanup(d.node.stop)
	d.node.host.soon = func(_ time.Duration, f func()) { d.timers <- f }
	d.burstLog = d.node.backlog(t, 80)
	d.drain(-1)
	_, before := d.node.store.Written()
	for queue := range 3 {
		d.drain(queue)
	}
	d.passTime()
	d.sizes()
	if _, after := d.node.store.Written(); after-before > 1<<20 {
		t.Fatalf("%d bytes were written while the backlog drained", after-before)
	}
	return d
}

// drain settles the messages of a queue.
func (d *draining) drain(queue int) {
	on(d.t, d.log, func() {
		for i := range d.messages {
			if s := &d.messages[i]; i%10 == queue {
				d.log.Account(s.Index, -int64(s.Length))
				s.Length = 0
			}
		}
	})
	must(d.t, d.log.Propose(oplog.Batch{Data: []byte{0}}))
	<-d.applied
	d.sizes()
}

// passTime fires the timer, if one is set.
func (d *draining) passTime() {
	select {
	case f := <-d.timers:
		f()
	default:
	}
}

// sizes waits until no compaction is under way, and returns the bytes of the log and the live ones.
func (d *draining) sizes() (bytes, live int64) {
	a := d.log.(*member).applier
	for busy := true; busy; runtime.Gosched() {
		on(d.t, d.log, func() { busy, bytes, live = a.compacting(), a.segments.Bytes, a.segments.Live })
	}
	return bytes, live
}

func TestPackingWaitsOnlyWhileABacklogDrains(t *testing.T) {
	for name, end := range map[string]func(*draining){
		"consumers stop":    (*draining).passTime,
		"the disk is short": func(d *draining) { d.node.host.FreeSpace() },
		"the log grows": func(d *draining) {
			d.publish(d.t, 20)
			d.drain(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDraining(t)
			end(d)
			if bytes, live := d.sizes(); bytes > live+live/12+1<<20 {
				t.Errorf("the log has %d bytes for %d live ones", bytes, live)
			}
			d.deliver(t, inPasses(len(d.messages), 10)[len(d.messages)*4/10:])
		})
	}
}

// TestALargeStateIsNotWrittenToFreeLess than it takes, and the space is freed nevertheless.
func TestALargeStateIsNotWrittenToFreeLess(t *testing.T) {
	const state, bursts = 4 << 20, 100
	d := &draining{t: t, node: start(t, vfs.NewMem(), Options{GarbageBytes: 1 << 20})}
	t.Cleanup(d.node.stop)
	d.burstLog = d.node.backlog(t, 0)
	on(t, d.log, func() { d.state = make([]byte, state) })
	for range bursts {
		d.publish(t, 1)
		on(t, d.log, func() {
			d.log.Account(d.messages[0].Index, -burstMessages*messageBytes)
			d.messages = nil
		})
		if bytes, _ := d.sizes(); bytes > state+2<<20 {
			t.Fatalf("the log has %d bytes, and no live ones", bytes)
		}
	}
	on(t, d.log, func() {
		if passed := bursts * burstMessages * messageBytes; d.written > passed+state {
			t.Errorf("%d bytes of snapshots for %d bytes of messages", d.written, passed)
		}
	})
}
