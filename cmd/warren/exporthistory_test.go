package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/cmd/warren/internal/archive"
)

// TestTheExportOfANodeMarksAHistory, though the metadata are in etcd. An import would put unmarked messages into the queue of the same name.
func TestTheExportOfANodeMarksAHistory(t *testing.T) {
	c := startBesideEtcd(t, 1)
	if err := c.nodes[0].channel().ExchangeDeclare("news", "x-recent-history", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	g := c.at(t, 0)
	g.send("news", "", "remembered")
	g.send("", g.durable("news"), "one", "two")
	c.nodes[0].stop()
	var lines strings.Builder
	r, err := archive.Export(filepath.Join(c.dir, "n1"), nil, &lines)
	if err != nil || r.Messages != 3 || strings.Count(lines.String(), `"held_by_exchange":true`) != 1 {
		t.Errorf("%v\n%s", err, &lines)
	}
}
