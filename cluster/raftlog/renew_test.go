package raftlog

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

// TestARenewalIsOnTheDiskWhenItIsDone: the broker records the pass, and does not repeat it after a crash.
func TestARenewalIsOnTheDiskWhenItIsDone(t *testing.T) {
	fs := vfs.NewCrashableMem()
	n := start(t, fs, Options{})
	defer n.stop()
	m := n.notes(1)
	propose(t, m.log, 1, 1, "old")
	m.wait(1)
	done := make(chan error)
	must(t, m.log.(oplog.Renewer).Renew(func(data []byte) bool { return copy(data, "new") > 0 }, func(err error) { done <- err }))
	must(t, <-done)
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
