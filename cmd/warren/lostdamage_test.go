package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestTheIntactOfTwoSurvivorsIsKept, though the other knows nothing of its damage.
func TestTheIntactOfTwoSurvivorsIsKept(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	const body = "a message that one survivor cannot read"
	l := startLosing(t)
	l.nodes = append(l.nodes, l.front, nil, nil)
	for _, i := range []int{4, 5} {
		l.begin(i)
		l.nodes[i].ready()
	}
	_, err := l.ch.QueueDeclare("five", true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-quorum-initial-group-size": int32(5)})
	must(t, err)
	want := []string{"first", body, "last"}
	for _, text := range want {
		publish(t, l.front.channel(), "five", text)
	}
	l.sound(6, 15)
	for _, i := range []int{2, 4, 5} {
		l.lose(i)
	}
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
	if got := drain(t, l.front, "five"); !slices.Equal(got, want) {
		t.Errorf("the queue has %q", got)
	}
}
