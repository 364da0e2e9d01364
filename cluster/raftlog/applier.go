package raftlog

import (
	"fmt"
	"io"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// applier runs the machine of a group. owner: run, except for the inbox
type applier struct {
	member   *member
	machine  oplog.Machine
	entries  *entries.Store
	conf     *raftpb.ConfState // at index
	segments entries.Segments
	cache    *cache
	cursor   entries.Cursor // open during a task: before the next, a new leader may replace entries
	index    uint64         // applied
	term     uint64
	time     int64 // of the newest entry that was applied
	progress progress
	reads    readWatch
	compaction
	list    []oplog.Entry
	batches []oplog.Batch
	changes []confChange
	ended   chan struct{} // closed when run returns

	mu      sync.Mutex // guards the inbox
	arrived *sync.Cond
	tasks   []task
	stopped bool
}

// task is committed entries to apply, or a function to run between entries.
type task struct {
	entries   []*raftpb.Entry
	responses []*raftpb.Message
	do        func()
}

func newApplier(m *member, machine oplog.Machine) *applier {
	a := &applier{member: m, machine: machine, entries: m.entries, conf: m.log.conf, ended: make(chan struct{})}
	a.arrived = sync.NewCond(&a.mu)
	a.segments.CloseAt = m.host.SegmentBytes
	a.cache, a.reported = newCache(m.host.cacheShare), m.host.heldBy(m.group)
	a.index, a.base = m.log.compacted.index, m.log.base
	if head := m.log.head; head != nil {
		a.startFrom(head)
	}
	return a
}

// startFrom records that the machine's state is that of a snapshot.
func (a *applier) startFrom(head *entries.Head) {
	a.head, a.since = head, 0
	a.index, a.term, a.time = head.Index, head.Term, head.Time
	a.progress.committed.Store(max(a.progress.committed.Load(), head.Index))
	a.progress.snapshot.Store(head.Index)
	a.progress.applied.Store(head.Index)
}

// restore gives the machine the state of a snapshot, and rebuilds the account of live bytes.
func (a *applier) restore(head *entries.Head) error {
	c := counter{w: io.Discard}
	if err := a.machine.Restore(io.TeeReader(a.entries.SnapshotReader(*head), &c)); err != nil {
		return err
	}
	a.segments.Restore(head.Segments, func(visit func(oplog.Span)) { a.machine.Live(0, ^uint64(0), visit) })
	a.coveredBy(head, c.n)
	a.report()
	return nil
}

// push submits committed entries; responses go to raft once they have been applied.
func (a *applier) push(list []*raftpb.Entry, responses []*raftpb.Message) {
	if n := len(list); n > 0 {
		a.progress.committed.Store(list[n-1].GetIndex())
	}
	a.add(task{entries: list, responses: responses})
}

// do runs f between entries.
func (a *applier) do(f func()) { a.add(task{do: f}) }

func (a *applier) add(t task) {
	a.mu.Lock()
	a.tasks = append(a.tasks, t)
	a.mu.Unlock()
	a.arrived.Signal()
	a.member.host.nudge()
}

// lastSnapshot takes a snapshot after the queued tasks, and waits for it.
func (a *applier) lastSnapshot() {
	done := make(chan struct{})
	a.add(task{do: func() {
		a.ending = true
		a.snapshot(func() { close(done) })
	}})
	<-done
}

// stop returns when the applier has finished its tasks and ended. Until then it may remove entries and write snapshots, at keys that the
// next member uses once the group is dropped or reopened.
func (a *applier) stop() {
	a.mu.Lock()
	a.stopped = true
	a.mu.Unlock()
	a.arrived.Signal()
	<-a.ended
}

func (a *applier) run() {
	defer close(a.ended)
	var tasks []task
	for {
		a.mu.Lock()
		for len(a.tasks) == 0 && !a.stopped {
			a.arrived.Wait()
		}
		a.mu.Unlock()
		if !a.pass(&tasks) {
			return
		}
	}
}

// pass carries out the tasks in the inbox, and reports whether there were any.
func (a *applier) pass(tasks *[]task) bool {
	a.mu.Lock()
	*tasks, a.tasks = a.tasks, (*tasks)[:0]
	a.mu.Unlock()
	list := *tasks
	for i := range list {
		a.carryOut(&list[i])
		list[i] = task{}
	}
	return len(list) > 0
}

func (a *applier) carryOut(t *task) {
	a.cursor.Open()
	defer a.cursor.Close()
	if t.do != nil {
		t.do()
		return
	}
	a.changes = nil
	a.markIfDue()
	a.postponed.peak = max(a.postponed.peak, a.segments.Needed)
	bytes := a.apply(t.entries)
	a.progress.applied.Store(a.index)
	a.progress.entries.Add(uint64(len(t.entries)))
	a.progress.bytes.Add(uint64(bytes))
	a.member.releaseFlight(bytes)
	a.member.worker.queueSteps([]step{{member: a.member, changes: a.changes, messages: t.responses}})
	a.since, a.total = a.since+bytes, a.total+bytes
	a.report()
	if a.snapshotDue() {
		a.snapshot(nil)
	}
}

// apply runs the machine on committed entries and returns their size in bytes.
func (a *applier) apply(committed []*raftpb.Entry) (bytes int64) {
	a.list, a.batches = a.list[:0], a.batches[:0]
	for _, e := range committed {
		a.index, a.term = e.GetIndex(), e.GetTerm()
		data := e.GetData()
		a.segments.Add(a.index, len(data))
		a.reconfigure(e)
		if e.GetType() != raftpb.EntryNormal || len(data) == 0 {
			continue // a new leader's first entry is empty
		}
		before := len(a.batches)
		parsed, err := oplog.ParseEntry(a.index, data, a.batches)
		if err != nil {
			a.member.host.Fatal(fmt.Errorf("group %d, entry %d: %w", a.member.group, a.index, err))
			return bytes
		}
		a.batches = parsed.Batches
		parsed.Batches = parsed.Batches[before:]
		a.time = parsed.Time
		a.list = append(a.list, parsed)
		a.cache.add(a.index, oplog.Whole(data))
		bytes += int64(len(data))
	}
	if len(a.list) > 0 {
		clock := a.member.host.Clock
		began := clock()
		a.machine.Apply(a.list)
		if took := clock() - began; took > 0 {
			a.busyMs += took
			a.watchState(took)
		}
	}
	a.cache.forgetDead(a.segments.Needs)
	clear(a.list)
	clear(a.batches)
	return bytes
}
