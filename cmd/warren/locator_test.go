package main

import (
	"fmt"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestTheConfiguredLeaderLocator places the queues that have none of their own.
func TestTheConfiguredLeaderLocator(t *testing.T) {
	t.Setenv("WARREN_QUEUE_LEADER_LOCATOR", "client-local")
	t.Setenv("WARREN_QUEUE_MASTER_LOCATOR", "min-masters") // the new name wins
	wantLocalLeaders(t)
}

func TestTheOldNameOfTheLeaderLocator(t *testing.T) {
	t.Setenv("WARREN_QUEUE_MASTER_LOCATOR", "client-local")
	wantLocalLeaders(t)
}

// wantLocalLeaders starts a cluster, and checks that the client's node leads the queues without a locator.
func wantLocalLeaders(t *testing.T) {
	t.Helper()
	c := startTrio(t)
	c.rests()
	ch := c.nodes[1].channel()
	for i := range 24 {
		declared(t, ch, fmt.Sprint("a", i), amqp.Table{"x-queue-type": "quorum"})
		declared(t, ch, fmt.Sprint("b", i), amqp.Table{"x-queue-type": "quorum", "x-queue-leader-locator": "balanced"})
	}
	local := map[byte]int{}
	for _, row := range c.rows(1, "list_queues", "name", "leader") {
		if row["leader"] == "n2" {
			local[fmt.Sprint(row["name"])[0]]++
		}
	}
	if local['a'] != 24 || local['b'] == 24 {
		t.Errorf("the client's node leads %d of 24 queues without a locator, and %d of 24 balanced ones", local['a'], local['b'])
	}
}
