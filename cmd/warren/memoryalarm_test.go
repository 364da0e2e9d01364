//go:build linux

package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestACrowdDoesNotOutrunTheMemoryAlarm with messages for a queue in memory. They arrive at a gigabyte a second.
func TestACrowdDoesNotOutrunTheMemoryAlarm(t *testing.T) {
	if testing.Short() || len(buildFlags) > 0 {
		t.Skip("for a broker without the race detector, which has its own need for memory")
	}
	const watermark = 128 << 20
	p := run(t, t.TempDir(), "--data-dir", "data", "--vm-memory-high-watermark-absolute", fmt.Sprint(watermark))
	defer p.kill() // before the connections, which it holds back
	q, err := p.channel().QueueDeclare("", false, false, true, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	for range 4 {
		go flood(p.channel(), q.Name, amqp.Publishing{Body: noise(100_000)})
	}
	eventually(t, "the alarm is raised", func() bool { return strings.Contains(p.stdout.String(), "alarm raised") })
	if most := p.peak(); most > 2*watermark {
		t.Errorf("%d MiB were resident, with an alarm at %d", most>>20, watermark>>20)
	}
}

// growStateUntilBlocked publishes to all subscribers until an alarm lasts. Messages of different sizes each take a place in each queue.
func (p *process) growStateUntilBlocked() {
	p.t.Helper()
	ch := p.channel()
	for i := range subscribers {
		_, err := ch.QueueDeclare(subscriber(i), true, false, false, true, nil)
		must(p.t, err)
		must(p.t, ch.QueueBind(subscriber(i), "", "amq.fanout", true, nil))
	}
	go func() {
		for size := 0; ch.Publish("amq.fanout", "", false, false, amqp.Publishing{Body: make([]byte, size%100)}) == nil; size++ {
			continue
		}
	}()
	lastClear := time.Now() // the first alarms end as soon as garbage is freed
	within(p.t, 3*time.Minute, "an alarm lasts", func() bool {
		if said := p.stderr.String(); said != "" {
			p.t.Fatal("the broker has ended: ", said)
		}
		if !p.blocksPublishers() {
			lastClear = time.Now()
		}
		return time.Since(lastClear) > 5*time.Second
	})
}

func (p *process) blocksPublishers() bool {
	said := p.stdout.String()
	return strings.Count(said, "alarm raised") > strings.Count(said, "alarm cleared")
}

// TestAFullBrokerStartsInTheMemoryThatItHad: a container that has filled its budget would otherwise be killed at every start.
func TestAFullBrokerStartsInTheMemoryThatItHad(t *testing.T) {
	if testing.Short() || len(buildFlags) > 0 {
		t.Skip("for a broker without the race detector, which has its own need for memory")
	}
	dir, args := t.TempDir(), []string{"--data-dir", "data", "--total-memory-available-override-value", "512MiB"}
	p := run(t, dir, args...)
	p.growStateUntilBlocked()
	ran := p.peak()
	p.stop()
	started := run(t, dir, args...).peak()
	if t.Logf("%d MiB at the alarm, %d at the start", ran>>20, started>>20); started > ran+ran/4 {
		t.Error("the start takes much more")
	}
}
