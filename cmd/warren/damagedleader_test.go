package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// TestALeaderMeetsDamage in the middle of a backlog that the other members have intact. Its clients stay connected, and miss nothing.
// A node that meets damage searches for more, so each case has its own node and group.
func TestALeaderMeetsDamage(t *testing.T) {
	cases := []struct {
		queue  string
		client int    // the consumer's node
		target string // a job first moves the messages there
	}{{"near", 0, ""}, {"far", 0, ""}, {"moved", 2, "target"}}
	c := startBesideEtcd(t, 3)
	c.whole()
	c.rests()
	for i, one := range cases {
		g := c.at(t, i)
		g.send("", g.durable(one.queue), "first", "spoilt in "+one.queue, "last")
	}
	groups := c.restartSpoilt("spoilt in near", "spoilt in far", "spoilt in moved")
	for i, one := range cases {
		t.Run(one.queue, func(t *testing.T) {
			within(t, clusterPatience, "the damaged node leads", func() bool {
				return c.rows(i, "list_groups")[groups[i]-1]["leader"] == fmt.Sprint("n", i+1)
			})
			met := func() bool { return strings.Contains(c.nodes[i].stdout.String(), "the group refuses") }
			if met() {
				t.Fatal("the damage is known before the work begins")
			}
			g, from := c.at(t, one.client), one.queue
			if one.target != "" {
				from = g.durable(one.target)
				c.must(i, "move_messages "+one.queue+" "+one.target)
			}
			g.wants(g.reads(from, 10), "first", "spoilt in "+one.queue, "last")
			eventually(t, "the leader has met the damage", met)
		})
	}
}

// restartSpoilt damages on each node the entry that has its text, and tells the node to lead that group. It returns the groups.
func (c *trio) restartSpoilt(texts ...string) (groups []uint64) {
	c.t.Helper()
	for i, text := range texts {
		c.nodes[i].stop()
		groups = append(groups, damageEntry(c.t, filepath.Join(c.dir, fmt.Sprint("n", i+1)), text))
		c.begin(i)
		c.nodes[i].ready()
	}
	for i, group := range groups {
		c.must(i, fmt.Sprintf("transfer_leadership %d n%d", group, i+1))
	}
	return groups
}
