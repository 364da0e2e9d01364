package raftlog

import (
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

// renewAll has all live spans begin with "new", and returns the result of the pass.
func renewAll(t *testing.T, log oplog.Log) error {
	done := make(chan error)
	must(t, log.(oplog.Renewer).Renew(func(data []byte) bool { return copy(data, "new") > 0 }, func(err error) { done <- err }))
	return <-done
}

// TestARenewalIsOnTheDiskWhenItIsDone: the broker records the pass, and does not repeat it after a crash.
func TestARenewalIsOnTheDiskWhenItIsDone(t *testing.T) {
	fs := vfs.NewCrashableMem()
	n := start(t, fs, Options{})
	defer n.stop()
	m := n.notes(1)
	propose(t, m.log, 1, 1, "old")
	m.wait(1)
	must(t, renewAll(t, m.log))
	after := start(t, fs.CrashClone(vfs.CrashCloneCfg{}), Options{})
	defer after.stop()
	m = after.notes(1)
	m.wait(1)
	on(t, m.log, func() {
		if data, err := m.log.Read(m.spans[0]); string(data) != "new" {
			t.Errorf("%q, %v", data, err)
		}
	})
}

// withBacklog returns a node whose group has half a megabyte of short entries, all in blob files, and the bytes of these files.
func withBacklog(t *testing.T) (_ *node, _ *notes, _ *smallDisk, blobBytes uint64) {
	disk := &smallDisk{FS: vfs.NewMem()}
	disk.free.Store(1 << 30)
	n := start(t, disk, Options{})
	m := n.notes(1)
	for i := range 32 {
		data := make([]byte, 16<<10)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(data) // it never fails
		must(t, m.log.Propose(oplog.Batch{Data: data}))
		m.wait(i + 1)
	}
	n.store.FreeSpace()
	synctest.Wait()
	return n, m, disk, n.store.DB.Metrics().BlobFiles.LiveSize
}

// TestARenewalDoesNotFillTheDisk: a write that fails would end the process. Without room it gives up, and the broker repeats the pass.
// With little, it has each round's old bytes freed before the next.
func TestARenewalDoesNotFillTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, m, disk, before := withBacklog(t)
		defer n.stop()
		disk.free.Store(4 << 20)
		if err := renewAll(t, m.log); !errors.Is(err, errNoRoom) {
			t.Errorf("without room: %v", err)
		}
		disk.free.Store(30 << 20)
		must(t, errors.Join(renewAll(t, m.log), n.store.DB.Flush()))
		if after := n.store.DB.Metrics().BlobFiles.LiveSize; after > before*3/2 {
			t.Errorf("%d bytes have become %d", before, after)
		}
	})
}

// TestWhatARenewalReplacesCanBeFreed: the store has to be told, or it keeps the old bytes even during a disk alarm.
func TestWhatARenewalReplacesCanBeFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, m, _, before := withBacklog(t)
		defer n.stop()
		must(t, errors.Join(renewAll(t, m.log), n.store.DB.Flush()))
		n.store.FreeSpace()
		synctest.Wait()
		if after := n.store.DB.Metrics().BlobFiles.LiveSize; after > before*3/2 {
			t.Errorf("%d bytes have become %d", before, after)
		}
	})
}

// TestARenewalGoesOnSoonAfterAFreeze, which it must not take for the work of a round.
func TestARenewalGoesOnSoonAfterAFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frozen = time.Hour
		b := newBursts(t, 9, neverDue)
		began, done := time.Now(), make(chan error, 1)
		freeze := sync.OnceFunc(func() { synctest.Sleep(frozen) })
		must(t, b.log.(oplog.Renewer).Renew(func([]byte) bool { freeze(); return false }, func(err error) { done <- err }))
		if err := <-done; err != nil || time.Since(began) > frozen+time.Minute {
			t.Errorf("it ends %v after the freeze: %v", time.Since(began)-frozen, err)
		}
	})
}
