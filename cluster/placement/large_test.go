package placement

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/cluster/membership"
)

// TestThreeHundredNodes in three zones: what a cluster of that size asks of whoever places its groups. When a node joins, or is gone for good, only its
// share moves; every group stays in three zones, and nodes lead alike. The log says how long a look takes, and how much there is to know.
func TestThreeHundredNodes(t *testing.T) {
	zones := make([]string, 300)
	for i := range zones {
		zones[i] = fmt.Sprint("zone", i%3)
	}
	v := nodes(zones...)
	began := time.Now()
	changed := Assign(v, Wishes{Even: true})
	t.Logf("placing %d groups at once: %v", len(changed), time.Since(began))
	settle(t, v)
	known, err := json.Marshal([]any{v.Nodes, v.Groups})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("what every node knows of nodes and groups: %d bytes", len(known))
	moved := func(what string, change func()) {
		t.Helper()
		before := maps.Clone(v.Groups)
		change()
		began := time.Now()
		Assign(v, Wishes{Even: true})
		look := time.Since(began)
		settle(t, v)
		n := 0
		for id, g := range v.Groups {
			for _, m := range g.Members {
				if old, was := before[id]; was && !slices.Contains(old.Members, m) {
					n++
				}
			}
		}
		t.Logf("%s: %d of %d members move, a look takes %v", what, n, 3*len(v.Groups), look)
		if share := 3 * len(v.Groups) / len(v.Nodes); n > 3*share {
			t.Errorf("%s: %d members move, and a node has %d", what, n, share)
		}
		for id, g := range v.Groups {
			if in := zonesOf(v, g.Members); in != 3 || len(g.Members) != 3 {
				t.Errorf("%s: group %d is in %d zones: %v", what, id, in, g.Members)
			}
		}
	}
	moved("a node joins", func() {
		v.Nodes[301], v.Alive[301] = membership.Node{ID: 301, Zone: "zone0", Backend: true}, true
	})
	if has := load(v)[301]; has < 5 {
		t.Errorf("the new node has %d members, others 6", has)
	}
	moved("a node is forgotten", func() {
		delete(v.Nodes, 7)
		delete(v.Alive, 7)
	})
	moved("a zone is away for a while", func() {
		for id, n := range v.Nodes {
			v.Alive[id] = n.Zone != "zone1"
		}
	})
	leads := map[uint64]int{}
	began = time.Now()
	for _, node := range Leaders(v) {
		leads[node]++
	}
	t.Logf("who leads what: %v", time.Since(began))
	for node, n := range leads {
		if n > 3 {
			t.Errorf("node %d leads %d groups of %d, with %d nodes", node, n, len(v.Groups), len(v.Nodes))
		}
	}
}
