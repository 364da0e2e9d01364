package main

import (
	"testing"
)

// TestUpgradeHalfDone: the first two nodes run this version, and the third the released one.
func TestUpgradeHalfDone(t *testing.T) {
	before := releasedBinary(t)
	r := &rolling{trio: &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), runs: map[int]string{0: before, 1: before, 2: before}}}
	r.hold(3)
	r.start()
	r.swap(0, binary)
	r.swap(1, binary)
	t.Run("drain", r.drainAndRollBack)
}

// swap stops a node, and starts it with another binary.
func (r *rolling) swap(node int, binary string) {
	r.t.Helper()
	r.nodes[node].stop()
	r.runs[node] = binary
	r.begin(node)
	r.nodes[node].ready()
	r.strong()
}

// drainAndRollBack: a node that was drained serves clients after its restart, also with the released version.
func (r *rolling) drainAndRollBack(t *testing.T) {
	if said, code := r.tool(1, "rabbitmq-upgrade", "drain"); code != 0 {
		t.Fatal(said)
	}
	r.swap(1, *released)
	r.at(t, 1)
}
