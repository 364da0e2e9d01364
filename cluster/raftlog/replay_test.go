package raftlog

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/oplog"
)

// stepped is a sole member whose worker and applier run only when a test lets them.
type stepped struct {
	*member
	machine *recorder
	tray    inboxBatch
	tasks   []task
}

func startStepped(t *testing.T, fs vfs.FS) *stepped {
	t.Helper()
	fatal := func(err error) { t.Error(err) }
	disk, err := store.Open("data", store.Options{FS: fs, Fatal: fatal})
	must(t, err)
	h := newHost(Options{Node: 1, Store: disk, GarbageBytes: 1 << 20, Clock: func() int64 { return 1000 }, Fatal: fatal, Logger: zerolog.Nop()})
	h.driven = func() {}
	t.Cleanup(func() { must(t, errors.Join(h.Close(), disk.Close())) })
	r := newRecorder(1, newOracle())
	r.log, err = h.Open(1, []uint64{1}, r)
	must(t, err)
	close(r.opened)
	s := &stepped{member: r.log.(*member), machine: r}
	s.finish()
	return s
}

func (s *stepped) awaitSyncs() {
	done := make(chan struct{})
	s.host.Store.AfterCommits(func() { close(done) })
	<-done
}

// work runs the worker until it has nothing to do.
func (s *stepped) work() {
	for more := true; more; more, _ = s.worker.pass(&s.tray) {
		s.awaitSyncs()
	}
}

// finish runs the worker and the applier until they have nothing to do.
func (s *stepped) finish() {
	for more := true; more; more = s.applier.pass(&s.tasks) {
		s.work()
	}
}

// TestWhatALaterEntryHasFreedIsNoDamage: a snapshot's messages are settled and removed while it is being synced. A replay takes them for
// live until it comes to their settling, and may try to pack them before that.
func TestWhatALaterEntryHasFreedIsNoDamage(t *testing.T) {
	const size, old, all, straggler = 60_000, 48, 270, 8
	fs := vfs.NewCrashableMem()
	s := startStepped(t, fs)
	var last []byte
	for i := uint32(1); i <= all; i++ {
		data := appendCommand(nil, publish, name{1, i}, bodyOf(name{1, i}, size))
		switch {
		case i > old:
		case i%straggler == 0:
			last = appendCommand(last, settle, name{1, i}, nil)
		default:
			data = appendCommand(data, settle, name{1, i}, nil)
		}
		must(t, s.Propose(oplog.Batch{Data: data}))
	}
	must(t, s.Propose(oplog.Batch{Data: last}))
	for s.work(); !s.applier.writing; s.applier.pass(&s.tasks) {
		s.work()
	}
	s.awaitSyncs()
	synced := s.worker.calls // the snapshot's sync is slow
	s.worker.calls = nil
	s.finish()
	s.worker.calls = synced
	s.finish()
	b := s.entries.NewBatch() // any later sync takes the removals to the disk
	s.entries.SetHardState(b, s.log.hard)
	s.host.Store.CommitAndWait(b)

	s = startStepped(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	must(t, s.machine.compareAll())
	if len(s.machine.live) != all-old {
		t.Errorf("%d messages, want %d", len(s.machine.live), all-old)
	}
	must(t, s.Damage())
}

// TestADropAndAnEraOutliveACrash: the cluster is told of them at once, and the old copy must not come back.
func TestADropAndAnEraOutliveACrash(t *testing.T) {
	fs := vfs.NewCrashableMem()
	n := start(t, fs, Options{})
	defer n.stop()
	m := n.notes(1)
	propose(t, m.log, 1, 1, "old")
	m.wait(1)
	must(t, errors.Join(m.log.Close(), n.host.Drop(1)))
	dropped := start(t, fs.CrashClone(vfs.CrashCloneCfg{}), Options{})
	defer dropped.stop()
	_, err := n.host.Advance(1, 5, false, nil)
	must(t, err)
	advanced := start(t, fs.CrashClone(vfs.CrashCloneCfg{}), Options{})
	defer advanced.stop()
	if has, era := dropped.host.Has(1), advanced.host.StoredEra(1); has || era != 5 {
		t.Errorf("the dropped copy is back: %v; era %d", has, era)
	}
}
