package main

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// metric adds up the series of a metric over the nodes. RabbitMQ's are named without their prefix.
func metric(t *testing.T, name string, nodes ...*process) (sum int) {
	t.Helper()
	for _, p := range nodes {
		address := regexp.MustCompile(`started metrics listener on (\S+)`).FindStringSubmatch(p.stdout.String())[1]
		answer, err := http.Get("http://" + address + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		page, err := io.ReadAll(answer.Body)
		answer.Body.Close()
		if err != nil {
			t.Fatal(err)
		}
		for _, series := range regexp.MustCompile(`(?m)^(?:rabbitmq_)?`+name+`(?:\{.*\})? (\d+)$`).FindAllSubmatch(page, -1) {
			n, _ := strconv.Atoi(string(series[1]))
			sum += n
		}
	}
	return sum
}

// TestMetricsOfACluster: everything counts once in the sum over the nodes, and a node that is left alone says so.
func TestMetricsOfACluster(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), metrics: "127.0.0.1:0"}
	c.hold(3)
	c.start()
	shows := func(name string, want int, nodes ...*process) {
		t.Helper()
		within(t, clusterPatience, fmt.Sprint(name, " is ", want), func() bool { return metric(t, name, nodes...) == want })
	}
	ch := c.nodes[0].channel()
	for i := range 12 { // groups of one member are made when their first queue comes
		name := fmt.Sprint("q", i)
		arguments := amqp.Table{"x-queue-type": "quorum", "x-max-length": 3, "x-quorum-initial-group-size": 1 + i%2*2}
		if _, err := ch.QueueDeclare(name, true, false, false, false, arguments); err != nil {
			t.Fatal(err)
		}
		for range 5 {
			if err := ch.PublishWithContext(t.Context(), "", name, false, false, amqp.Publishing{}); err != nil {
				t.Fatal(err)
			}
		}
	}
	const died = "global_messages_dead_lettered_maxlen_total"
	for name, want := range map[string]int{"queues": 12, "queues_created_total": 12, "queue_messages": 36, died: 24, "unreachable_cluster_peers_count": 0} {
		shows(name, want, c.nodes...)
	}
	c.nodes[2].kill()
	c.begin(2)
	c.nodes[2].ready()
	shows("queue_messages", 36, c.nodes...)
	if n := metric(t, died, c.nodes[2]); n != 0 {
		t.Errorf("%d messages died again when the log was read", n)
	}
	c.nodes[1].kill()
	c.nodes[2].kill()
	shows("unreachable_cluster_peers_count", 2, c.nodes[0])
}
