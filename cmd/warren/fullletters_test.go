//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker/limits"
)

// TestABacklogThatChangesQueuesOnAFullDisk does not fill it, though other queues keep the originals. When they are purged, every message arrives.
func TestABacklogThatChangesQueuesOnAFullDisk(t *testing.T) {
	for name, start := range map[string][]string{
		"dead letters": {"set_policy", "p", "^q$", `{"max-length":0,"dead-letter-exchange":"","dead-letter-routing-key":"target"}`},
		"a job":        {"move_messages", "q", "target", "--no-wait"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			mountDisk(t, dir, "size=200m")
			data := filepath.Join(dir, "data")
			p := run(t, t.TempDir(), "--data-dir", data, "--metrics-listen", "")
			defer p.kill()
			ch := p.channel()
			others := []string{"a", "b", "c"} // one is in the group of q
			for _, queue := range append([]string{"q", "target"}, others...) {
				_, err := ch.QueueDeclare(queue, true, false, false, false, nil)
				must(t, err)
				if queue != "target" {
					must(t, ch.QueueBind(queue, "", "amq.fanout", false, nil))
				}
			}
			confirmed := p.publishUntilBlocked("amq.fanout")
			command(t, append([]string{"ctl", "--data-dir", data}, start...)...)
			eventually(t, "the disk is all but full", func() bool {
				free, _, err := limits.DiskSpace(dir)
				return err == nil && free < 20<<20
			})
			for _, queue := range others {
				if _, err := ch.QueuePurge(queue, false); err != nil {
					t.Fatalf("%v; the broker said %s", err, p.stderr.String())
				}
			}
			within(t, 2*time.Minute, "all have arrived", func() bool {
				q, err := ch.QueueDeclarePassive("target", true, false, false, false, nil)
				if err != nil {
					t.Fatalf("%v; the broker said %s", err, p.stderr.String())
				}
				return q.Messages >= confirmed
			})
		})
	}
}

// publishUntilBlocked fills the disk with large messages, and returns how many were confirmed.
func (p *process) publishUntilBlocked(exchange string) (confirmed int) {
	p.t.Helper()
	conn := p.dial()
	blocked := conn.NotifyBlocked(make(chan amqp.Blocking, 1024))
	ch, err := conn.Channel()
	must(p.t, err)
	must(p.t, ch.Confirm(false))
	for m := (amqp.Publishing{Body: noise(60_000), DeliveryMode: amqp.Persistent}); ; confirmed++ {
		c, err := ch.PublishWithDeferredConfirm(exchange, "", false, false, m)
		must(p.t, err)
		select {
		case <-c.Done():
		case <-blocked:
			return confirmed
		}
	}
}

// TestDeadLettersWaitForTheDiskOfAFollower, though the disks of their leaders have room. They stop before a follower that falls behind would
// give up its copy for lack of space. When the disk has grown, every message arrives.
func TestDeadLettersWaitForTheDiskOfAFollower(t *testing.T) {
	const sources = 6 // the third node does not lead all of them
	c := startSmallThird(t)
	ch, third := c.nodes[0].channel(), c.nodes[2]
	for i := range 2 * sources { // the others keep the originals
		queue := fmt.Sprint([]string{"source", "other"}[i/sources], i)
		_, err := ch.QueueDeclare(queue, true, false, false, false, nil)
		must(t, err)
		must(t, ch.QueueBind(queue, "", "amq.fanout", false, nil))
	}
	_, err := ch.QueueDeclare("target", true, false, false, false, nil)
	must(t, err)
	confirmed := c.nodes[0].publishUntilBlocked("amq.fanout")
	command(t, "ctl", "--data-dir", filepath.Join(c.dir, "n1"), "set_policy", "p", "^source", `{"max-length":0,"dead-letter-exchange":"","dead-letter-routing-key":"target"}`)
	third.whileItRuns("its disk is all but full", func() bool { return strings.Contains(third.stdout.String(), "messages wait for space") })
	const storeReserve = 2*(194<<20)/64 + 16<<20 // two write buffers and a file
	if free, _, err := limits.DiskSpace(filepath.Join(c.dir, "n3")); err != nil || free < storeReserve {
		t.Errorf("the letters have left %d bytes free, and the store keeps %d from a follower; %v", free, storeReserve, err)
	}
	must(t, syscall.Mount("tmpfs", filepath.Join(c.dir, "n3"), "tmpfs", syscall.MS_REMOUNT, "size=2g"))
	third.whileItRuns("all have arrived", func() bool {
		q, err := ch.QueueDeclarePassive("target", true, false, false, false, nil)
		must(t, err)
		return q.Messages >= sources*confirmed
	})
}

// TestLettersLeaveRoomForASnapshot of a large state: without one, the space of those that are consumed is never freed.
func TestLettersLeaveRoomForASnapshot(t *testing.T) {
	if testing.Short() || len(buildFlags) > 0 {
		t.Skip("long, and much longer with the race detector")
	}
	dir := t.TempDir()
	mountDisk(t, dir, "size=400m")
	data := filepath.Join(dir, "data")
	p := run(t, t.TempDir(), "--data-dir", data)
	defer p.kill()
	ch := p.channel()
	_, err := ch.QueueDeclare("target", true, false, false, false, nil)
	must(t, err)
	p.growStateUntilBlocked()
	command(t, "ctl", "--data-dir", data, "set_policy", "p", "^(?!target)", `{"max-length":0,"dead-letter-exchange":"","dead-letter-routing-key":"target"}`)
	p.whileItRuns("the disk is all but full", func() bool { return strings.Contains(p.stdout.String(), "messages wait for space") })
	fitted, taken := 0, 0
	p.whileItRuns("letters go on as their target is emptied", func() bool {
		n, err := ch.QueuePurge("target", false)
		must(t, err)
		fitted, taken = max(fitted, n), taken+n
		return taken > 3*fitted
	})
}
