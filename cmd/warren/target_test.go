package main

import (
	"testing"
)

// TestAnEmptyTargetIsDrained while the only copies are on a node that is down.
func TestAnEmptyTargetIsDrained(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	c := startBesideEtcd(t, 3)
	ch := c.nodes[0].channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, map[string]any{
		"x-queue-type": "quorum", "x-quorum-initial-group-size": 1, "x-queue-leader-locator": "client-local",
	}); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "q", "kept")
	c.must(2, "drain") // so that the second node is the target
	c.shrinkToFrozen()
	c.nodes[0].kill()
	c.nodes[1].kill()
	c.begin(1)
	c.nodes[1].ready()
	c.must(2, "revive")
	c.must(1, "drain", "revive")
	c.begin(0)
	c.healthy(2, 3)
	c.has(2, "q")
}
