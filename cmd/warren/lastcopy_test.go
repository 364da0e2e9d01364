package main

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/cmd/warren/internal/archive"
)

// TestTheLastReadableCopyIsKept: only n1 can read the second message, and it meets damage in the first. The others do not know of theirs.
func TestTheLastReadableCopyIsKept(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts three nodes")
	}
	c := startBesideEtcd(t, 3)
	c.whole()
	c.rests()
	g := c.at(t, 0)
	for _, body := range []string{"spoilt on one", "spoilt on two", "last"} {
		g.send("", g.durable("q"), body)
	}
	group := c.restartSpoilt("spoilt on one", "spoilt on two", "spoilt on two")[0]
	c.must(0, fmt.Sprintf("transfer_leadership %d n1", group))
	within(t, clusterPatience, "n1 leads", func() bool { return c.rows(0, "list_groups")[group-1]["leader"] == "n1" })
	if m, _, err := c.nodes[0].channel().Get("q", false); err != nil || string(m.Body) != "spoilt on one" {
		t.Fatalf("%q, %v", m.Body, err)
	}
	within(t, clusterPatience, "all damage is known", func() bool {
		said, _ := c.ctl(0, "doctor")
		return strings.Contains(said, "has no intact copy")
	})
	c.nodes[0].kill()
	if r, err := archive.Export(filepath.Join(c.dir, "n1"), nil, io.Discard); err != nil || r.Messages != 2 {
		t.Errorf("n1 has %d readable messages, not 2: %v", r.Messages, err)
	}
}
