package main

import (
	"fmt"
	"slices"
	"testing"
)

// TestWhereNewQueuesGo in five nodes: a stream to all of them, and a queue to the leader that its declaration names.
func TestWhereNewQueuesGo(t *testing.T) {
	g := &growing{t: t, dir: t.TempDir()}
	g.hold(5)
	for range 5 {
		g.add()
	}
	g.sound(5, 10)
	declare := func(args ...string) (queue map[string]any) {
		t.Helper()
		if said, code := g.tool(0, "rabbitmqadmin", append([]string{"declare", "queue", "durable=true"}, args...)...); code != 0 {
			t.Fatal(said)
		}
		rows := g.rows(0, "list_queues", "name", "leader", "members")
		return rows[slices.IndexFunc(rows, func(q map[string]any) bool { return fmt.Sprint("name=", q["name"]) == args[0] })]
	}
	within(t, clusterPatience, "the stream is on all nodes", func() bool {
		return fmt.Sprint(declare("name=s", "queue_type=stream")["members"]) == "[n1 n2 n3 n4 n5]"
	})
	inRow, count := 0, 0
	within(t, clusterPatience, "queues are led where they are told, once leaders have come to rest", func() bool {
		count++
		node := fmt.Sprint("n", 1+count%2)
		if inRow++; declare(fmt.Sprint("name=q", count), "queue_type=quorum", "node="+node)["leader"] != node {
			inRow = 0
		}
		return inRow == 10
	})
}
