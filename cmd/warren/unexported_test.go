package main

import (
	"path/filepath"
	"testing"
)

// TestEveryNodeSaysThatAnExportMetAnUnreadableMessage, and blames no silent node.
func TestEveryNodeSaysThatAnExportMetAnUnreadableMessage(t *testing.T) {
	c := startBesideEtcd(t, 2)
	ch := c.nodes[0].channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, map[string]any{"x-queue-leader-locator": "client-local"}); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "q", "spoilt")
	publish(t, ch, "q", "intact")
	c.nodes[0].stop()
	damageEntry(t, filepath.Join(c.dir, "n1"), "spoilt")
	c.begin(0)
	c.nodes[0].ready()
	for i := range c.nodes {
		if _, err := c.nodes[i].channel().QueueDeclarePassive("q", true, false, false, false, nil); err != nil { // waits for the leader
			t.Fatal(err)
		}
		c.expect(i, "export_messages q -", 65, "a message of the queue cannot be read")
	}
}
