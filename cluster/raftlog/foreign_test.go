package raftlog

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/warrenmq/warren/store/oplog"
)

// TestALogOfOtherNodesIsNotOpenedWithoutANetwork: it would never have a leader. Its own node still opens it afterwards.
func TestALogOfOtherNodesIsNotOpenedWithoutANetwork(t *testing.T) {
	fs := vfs.NewMem()
	n := start(t, fs, Options{})
	propose(t, n.notes(1).log, 1, 1, "kept")
	n.stop()
	n = start(t, fs, Options{})
	o := n.host.Options
	o.Node = 2
	other := NewHost(o)
	for group, members := range map[uint64][]uint64{1: {2}, 2: {1, 2, 3}} {
		if _, err := other.Open(group, members, newNotes()); err == nil || errors.Is(err, oplog.ErrDamaged) || !strings.Contains(err.Error(), "node 2") {
			t.Fatalf("group %d: %v", group, err)
		}
	}
	must(t, other.Close())
	n.notes(1).wait(1)
	n.stop()
}
