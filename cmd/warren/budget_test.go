//go:build linux

package main

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// backlog and spread are what TestABudgetHolds lets wait; `make bench-memory` asks for 10,000 in each of 1,000 queues.
var (
	backlog = flag.Int("backlog", 500, "how many messages TestABudgetHolds leaves in each queue")
	spread  = flag.Int("spread", 20, "in how many queues")
)

const budgetBytes = 256 << 20

var budgetFlags = []string{"--data-dir", "data", "--vm-memory-high-watermark-absolute", strconv.Itoa(budgetBytes)}

// TestABudgetHolds: with so many messages waiting, in so many queues, while they come, after a restart, and while they go, no
// more memory is resident than was allowed; all of them are there.
func TestABudgetHolds(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir, budgetFlags...)
	b := &durableBroker{t: t, addr: p.addr}
	for i := range *spread {
		if _, err := b.publish(fmt.Sprint("q", i), *backlog, 1000, 100); err != nil {
			t.Fatal(err)
		}
	}
	p.keptBudget("published")
	p.stop()
	p = run(t, dir, budgetFlags...)
	p.keptBudget("started again")
	ch := p.channel()
	if err := ch.Qos(100, 0, false); err != nil {
		t.Fatal(err)
	}
	all := make(chan amqp.Delivery, 1000)
	for i := range *spread {
		messages, err := ch.Consume(fmt.Sprint("q", i), "", false, false, false, false, nil)
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for m := range messages {
				all <- m
			}
		}()
	}
	for range *spread * *backlog {
		if err := (<-all).Ack(false); err != nil {
			t.Fatal(err)
		}
	}
	p.keptBudget("consumed")
	p.stop()
}

func (p *process) keptBudget(when string) {
	p.t.Helper()
	most := p.peak()
	p.t.Logf("%s: at most %d MiB resident", when, most>>20)
	if len(buildFlags) == 0 && most > budgetBytes { // the race detector has its own needs
		p.t.Errorf("the budget is %d MiB", budgetBytes>>20)
	}
	if said := p.stdout.String(); strings.Contains(said, "alarm raised") {
		p.t.Error(said)
	}
}

// TestABudgetHoldsForMixedSizes: one backlog, in which no neighbours are alike, is all unacknowledged, requeued and dead-lettered, with a
// restart and a kill on the way. Every message arrives once, and in order.
func TestABudgetHoldsForMixedSizes(t *testing.T) {
	dir, count := t.TempDir(), *spread**backlog/2
	p := run(t, dir, budgetFlags...)
	p.fillMixed("q", count)
	p.fillMixed("dead", 0)
	p.receiveMixed("q", count)
	p.keptBudget("unacknowledged, and requeued")
	p.stop()
	p = run(t, dir, budgetFlags...)
	const policy = `{"pattern":"^q$","definition":{"max-length":0,"dead-letter-exchange":"","dead-letter-routing-key":"dead"}}`
	if status, said := p.request("PUT", "/policies/%2F/all", policy, nil); status/100 != 2 {
		t.Fatal(said)
	}
	p.awaitReady("dead", count/2)
	p.keptBudget("half of it dead-lettered")
	p.kill()
	p = run(t, dir, budgetFlags...)
	p.awaitReady("dead", count)
	p.receiveMixed("dead", count)
	p.keptBudget("the rest, after a kill")
	p.stop()
}

func mixedBody(n int) string { return fmt.Sprintf("%*d", 50+n%101, n) }

// fillMixed declares a queue, and publishes numbered messages of different sizes to it.
func (p *process) fillMixed(queue string, count int) {
	ch := p.channel()
	if err := ch.Confirm(false); err != nil {
		p.t.Fatal(err)
	}
	if _, err := ch.QueueDeclare(queue, true, false, false, false, nil); err != nil {
		p.t.Fatal(err)
	}
	for n := range count {
		confirm, err := ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(mixedBody(n))})
		if err != nil || (count-1-n)%1000 == 0 && !confirm.Wait() {
			p.t.Fatalf("message %d is not confirmed: %v", n, err)
		}
	}
}

// receiveMixed receives what fillMixed has published, acknowledges nothing, and closes its channel.
func (p *process) receiveMixed(queue string, count int) {
	ch := p.channel()
	messages, err := ch.Consume(queue, "", false, false, false, false, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	for n := range count {
		if m := <-messages; string(m.Body) != mixedBody(n) {
			p.t.Fatalf("message %d of %s is %q", n, queue, m.Body)
		}
	}
	if err := ch.Close(); err != nil {
		p.t.Fatal(err)
	}
	if ready := p.awaitReady(queue, count); ready != count {
		p.t.Errorf("%s has %d messages, want %d", queue, ready, count)
	}
}

// awaitReady waits until a queue has at least so many messages, and returns their count.
func (p *process) awaitReady(queue string, least int) (ready int) {
	ch := p.channel()
	within(p.t, patience+time.Duration(least)*100*time.Microsecond, queue+" fills", func() bool {
		q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		if err != nil {
			p.t.Fatal(err)
		}
		ready = q.Messages
		return ready >= least
	})
	return ready
}

// TestNoHugePages: with them, the kernel would take back the memory that a broker has released.
func TestNoHugePages(t *testing.T) {
	p := run(t, t.TempDir(), "--ephemeral")
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid))
	must(t, err)
	_, rest, told := strings.Cut(string(status), "THP_enabled:")
	if !told {
		t.Skip("this kernel does not say whether a process gets huge pages")
	}
	if strings.Fields(rest)[0] != "0" {
		t.Error("the broker may get transparent huge pages")
	}
}
