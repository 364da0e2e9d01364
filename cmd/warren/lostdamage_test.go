package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// twoOfFive returns a cluster with the queue "five", of whose members only n1 and n2 are left.
func twoOfFive(t *testing.T, bodies []string) *losing {
	l := startLosing(t)
	l.nodes = append(l.nodes, l.front, nil, nil)
	for _, i := range []int{4, 5} {
		l.begin(i)
		l.nodes[i].ready()
	}
	_, err := l.ch.QueueDeclare("five", true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": int32(5)})
	must(t, err)
	for _, text := range bodies {
		publish(t, l.front.channel(), "five", text)
	}
	l.sound(6, 15)
	for _, i := range []int{2, 4, 5} {
		l.lose(i)
	}
	return l
}

// TestTheIntactOfTwoSurvivorsIsKept, though the other knows nothing of its damage.
func TestTheIntactOfTwoSurvivorsIsKept(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	const body = "a message that one survivor cannot read"
	want := []string{"first", body, "last"}
	l := twoOfFive(t, want)
	l.nodes[0].stop()
	group := fmt.Sprint(damageEntry(t, filepath.Join(l.dir, "n1"), body))
	l.begin(0)
	l.nodes[0].ready()
	within(t, clusterPatience, "the group is recovered", func() bool {
		said, code := l.ctl(fourth, "recover_group", group, "--force")
		if strings.Contains(said, "name the node") { // n1 happens to be an entry ahead
			_, code = l.ctl(fourth, "recover_group", group, "n2", "--force")
		}
		return code == 0
	})
	l.says("goes on with what n2 has already", 0, "recover_group", group)
	l.holds(1, len(want))
	for _, i := range []int{2, 4, 5} {
		l.restore(i)
	}
	l.sound(6, 15)
	if got := drain(t, l.front, "five"); !slices.Equal(got, want) {
		t.Errorf("the queue has %q", got)
	}
}

// TestTheKeptSurvivorIsLostToo before it has sent its copy to anybody. The other still has its own, even after a restart.
func TestTheKeptSurvivorIsLostToo(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	want := []string{"first", "last"}
	l := twoOfFive(t, want)
	l.wait(2, 4, 5)
	l.tool(1, "rabbitmq-upgrade", "drain") // so that n2 is not made a member; it cannot hand over every group
	said, _ := l.ctl(fourth, "recover_group", "all", "n1", "--force")
	within(t, clusterPatience, "the queue is back after "+said, func() bool {
		rows := l.rows(fourth, "list_queues", "name", "messages")
		return len(rows) == 1 && rows[0]["messages"] == float64(len(want))
	})
	l.lose(0)
	l.lose(1)
	l.restore(1)
	l.tool(1, "rabbitmq-upgrade", "revive")
	l.wait(0)
	said, _ = l.ctl(fourth, "recover_group", "all", "n2", "--force") // some groups of three were never on n2
	t.Log(said)
	l.holds(1, len(want))
	for _, i := range []int{0, 2, 4, 5} {
		l.restore(i)
	}
	l.sound(6, 15)
	if got := drain(t, l.front, "five"); !slices.Equal(got, want) {
		t.Errorf("the queue has %q", got)
	}
}
