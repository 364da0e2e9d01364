// Package raftlog owns the logs of groups: oplog.Host over raft and Pebble.
//
// A group has one or more members; a single member runs the same code without peers. All groups of a node run on a few workers, and all
// that are dirty at the same moment share one synced write.
//
//  1. Open restores the machine from the newest snapshot and starts the raft node. A group of one elects itself immediately.
//  2. Propose queues a batch and wakes the group's worker, which merges the waiting batches into entries and proposes them.
//  3. The worker writes what raft wants written, for all its dirty groups in one batch. When that is on the disk, raft is notified and commits.
//  4. The group's applier runs the machine on the committed entries, tracks the live bytes, and takes snapshots.
package raftlog

import (
	"cmp"
	"context"
	"fmt"
	"runtime/pprof"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/oplog"
)

// Options configure a Host.
type Options struct {
	Node  uint64 // id of this node, its member id in every group
	Store *store.Store
	Clock func() int64 // milliseconds since the epoch
	Fatal func(error)  // ends the process
	// Forgot is called when the stored data turns out to be a stale copy, which must not be used any more. Default: Fatal.
	Forgot func(error)
	Logger zerolog.Logger
	// Network reaches the other members of groups; nil: every group has this node alone.
	Network Network
	// Serving reports whether this node accepts sessions of other nodes. Default: always.
	Serving func() bool
	// Workers is how many goroutines run the groups. Default 1.
	Workers int
	// SnapshotBytes is the minimum growth of the log between regular snapshots. Default 16 MiB.
	SnapshotBytes int64
	// GarbageBytes is how many dead bytes the logs of all groups together may keep on the disk, in addition to a fraction of the live
	// bytes. Default 96 MiB.
	GarbageBytes int64
	// SegmentBytes is the unit in which a log is freed and packed. Default entries.SegmentBytes.
	SegmentBytes int64
	// PartBytes is how many bytes of a snapshot are written at a time. Default 1 MiB.
	PartBytes int
	// CacheBytes is the memory for the newest and the most recently read entries, of all groups together. Default 16 MiB.
	CacheBytes int64
	// FlightBytes is how many bytes of a group may be proposed and not yet applied; beyond that, batches wait and accumulate. Default 16 MiB.
	FlightBytes int64
}

// Host opens logs. It is safe for concurrent use.
type Host struct {
	Options
	workers []*worker
	running sync.WaitGroup
	closed  chan struct{}

	opening sync.Mutex // serialises Open and Drop; separate from mu because they are slow, and messages must not wait

	searchTurn chan struct{} // full while a copy is searched: see awaitTurn

	mu        sync.Mutex
	open      map[uint64]*member
	streams   map[uint64][]sending // queued snapshots, by node that one is being sent to
	receiving map[uint64]bool      // groups that are receiving a snapshot
	left      map[uint64]bool      // closed groups that had removed this node when they closed
	ended     bool
	openCount atomic.Int64 // open groups

	driven func()                      // set if a test drives workers, appliers and ticks: signals pending work
	soon   func(time.Duration, func()) // runs a function after a delay

	held  atomic.Int64 // size of the entries of all groups, as reported
	parts sync.Map     // of held, by group: see heldBy

	copying  atomic.Int64 // bytes that snapshots and rounds of packing are about to write
	outflows sync.Map     // of *outflow, by node
}

// NewHost starts the workers.
func NewHost(o Options) *Host {
	h := newHost(o)
	for i, w := range h.workers {
		h.start("raftlog.worker", uint64(i), w.run)
	}
	if o.Network != nil {
		h.start("raftlog.ticks", o.Node, h.drive)
	}
	return h
}

// newHost creates a host without starting its goroutines.
func newHost(o Options) *Host {
	o.Workers, o.SnapshotBytes, o.GarbageBytes = cmp.Or(o.Workers, 1), cmp.Or(o.SnapshotBytes, 16<<20), cmp.Or(o.GarbageBytes, 96<<20)
	o.CacheBytes, o.FlightBytes = cmp.Or(o.CacheBytes, 16<<20), cmp.Or(o.FlightBytes, 16<<20)
	o.SegmentBytes = cmp.Or(o.SegmentBytes, entries.SegmentBytes)
	if o.Serving == nil {
		o.Serving = func() bool { return true }
	}
	if o.Forgot == nil {
		o.Forgot = o.Fatal
	}
	h := &Host{
		Options: o, open: map[uint64]*member{}, streams: map[uint64][]sending{}, receiving: map[uint64]bool{}, left: map[uint64]bool{},
		soon: afterAWhile, closed: make(chan struct{}), searchTurn: make(chan struct{}, 1),
	}
	for range o.Workers {
		h.workers = append(h.workers, newWorker(h))
	}
	return h
}

// start runs a goroutine that Close waits for.
func (h *Host) start(label string, id uint64, f func()) {
	labels := pprof.Labels(label, strconv.FormatUint(id, 10))
	h.running.Go(func() { pprof.Do(context.Background(), labels, func(context.Context) { f() }) })
}

// nudge signals pending work to a test that drives the host.
func (h *Host) nudge() {
	if h.driven != nil {
		h.driven()
	}
}

// Open opens the log of a group and starts to drive its machine, as described in oplog.Host. The error is oplog.ErrDamaged if the group's
// stored data is damaged; other groups can still be opened.
func (h *Host) Open(group uint64, members []uint64, machine oplog.Machine) (oplog.Log, error) {
	h.opening.Lock()
	defer h.opening.Unlock()
	if _, err := h.member(group); err == nil {
		return nil, fmt.Errorf("group %d is open already", group)
	}
	m, err := openMember(h, h.workers[group%uint64(len(h.workers))], group, members, machine)
	if err != nil {
		return nil, fmt.Errorf("group %d: %w", group, damage(err))
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open[group] = m
	h.openCount.Store(int64(len(h.open)))
	if h.driven == nil {
		h.start("raftlog.applier", group, m.applier.run)
	}
	m.worker.call(m.begin)
	return m, nil
}

// AfterRound runs f on the first worker, after the round in which it writes the batches that are due. A sync that f asks for then covers them.
func (h *Host) AfterRound(f func()) {
	w := h.workers[0]
	w.call(func() { w.after = append(w.after, f) })
}

// Has reports whether the disk holds a copy of a group that knows its members: not one that was dropped, or that never received anything.
// An unreadable copy counts as present.
func (h *Host) Has(group uint64) bool {
	s := entries.New(h.Store, group)
	_, snapshot, unreadHead := s.SnapshotHead()
	how, _, unreadBeginning := s.Beginning()
	return snapshot || len(how.Voters) > 0 || unreadHead != nil || unreadBeginning != nil
}

// Drop removes a group that is not open from the disk, except for its era, term and vote (entries.Store.DropTo). It is only for a member
// that the group has removed: the group would rely on the data of a current one. Term is above 0 afterwards, even if the member never
// stored a term.
func (h *Host) Drop(group uint64) error {
	h.opening.Lock()
	defer h.opening.Unlock()
	if _, err := h.member(group); err == nil {
		return fmt.Errorf("group %d is open", group)
	}
	s := entries.New(h.Store, group)
	b := s.NewBatch()
	if err := s.DropTo(b); err != nil {
		b.Close()
		return fmt.Errorf("group %d: %w", group, damage(err))
	}
	if term, err := h.Term(group); err == nil && term == 0 {
		s.SetHardState(b, entries.HardState{Term: firstTerm})
	}
	h.Store.CommitAndWait(b)
	h.reclaimDropped(group)
	return nil
}

// reclaimDropped has the store reclaim the space of a dropped copy.
func (h *Host) reclaimDropped(group uint64) { h.Store.Reclaim(h.held.Add(-h.heldBy(group).Swap(0))) }

func (h *Host) forget(group uint64, left bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.left[group] = left
	delete(h.open, group)
	h.openCount.Store(int64(len(h.open)))
}

// garbageShare is how many dead bytes one group may leave on the disk.
func (h *Host) garbageShare() int64 { return h.GarbageBytes / max(h.openCount.Load(), 1) }

// cacheShare is how many bytes of entries one group may keep in memory.
func (h *Host) cacheShare() int64 { return h.CacheBytes / max(h.openCount.Load(), 1) }

// Close stops the workers. The logs must be closed first.
func (h *Host) Close() error {
	h.mu.Lock()
	h.ended = true
	h.mu.Unlock()
	close(h.closed)
	for _, w := range h.workers {
		w.stop()
	}
	h.running.Wait()
	return nil
}
