//go:build linux

package main

import (
	"context"
	"os/exec"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// narrow lets the host send no more than a rate, such as 100mbit.
func (h *host) narrow(rate string) {
	command := append(h.enter(), "tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "128kb", "latency", "20ms")
	if said, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		h.lan.t.Skipf("this system lets the test slow no link down: %v: %s", err, said)
	}
}

// TestLargeMessagesOverNarrowLinks are confirmed, though each takes several times an election's time to reach the other members.
func TestLargeMessagesOverNarrowLinks(t *testing.T) {
	if !inNamespaces(t) {
		return
	}
	n := startNetwork(t)
	t.Cleanup(n.tell)
	ch := n.front.confirming()
	if _, err := ch.QueueDeclare("large", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	for i := range n.nodes {
		n.lan.hosts[i].narrow("100mbit")
	}
	ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
	defer cancel()
	for i := range 3 {
		confirm, err := ch.PublishWithDeferredConfirm("", "large", false, false, amqp.Publishing{Body: make([]byte, 16<<20)})
		if err != nil {
			t.Fatal(err)
		}
		if kept, err := confirm.WaitContext(ctx); !kept {
			t.Fatalf("message %d is not confirmed: %v", i, err)
		}
	}
}
