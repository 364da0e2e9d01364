package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// ring is queues between which messages go round for as long as the test runs: through dead letters, or by clients that publish what they have
// taken and then acknowledge it.
type ring struct {
	name   string
	client bool
}

const ringLength = 6

func (r ring) queue(i int) string { return fmt.Sprint(r.name, i%ringLength) }

func (r ring) declare(t *testing.T, ch *amqp.Channel) {
	t.Helper()
	for i := range ringLength {
		arguments := amqp.Table{"x-queue-type": "quorum"}
		if !r.client {
			arguments = amqp.Table{
				"x-queue-type": "quorum", "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish",
				"x-dead-letter-exchange": "", "x-dead-letter-routing-key": r.queue(i + 1),
			}
		}
		if _, err := ch.QueueDeclare(r.queue(i), true, false, false, false, arguments); err != nil {
			t.Fatal(err)
		}
	}
}

// move passes on what comes to a queue.
func (r ring) move(i int, ch *amqp.Channel) {
	if ch.Qos(20, 0, false) != nil || ch.Confirm(false) != nil {
		return
	}
	deliveries, err := ch.Consume(r.queue(i), "", false, false, false, false, nil)
	if err != nil {
		return
	}
	for d := range deliveries {
		if !r.client {
			err = d.Reject(false)
		} else if c, failed := ch.PublishWithDeferredConfirm("", r.queue(i+1), true, false, amqp.Publishing{Body: d.Body, DeliveryMode: amqp.Persistent}); failed != nil || !c.Wait() {
			return
		} else {
			err = d.Ack(false)
		}
		if err != nil {
			return
		}
	}
}

// TestABackupOfAClusterUnderLoad: while messages go round between queues of all groups, and others are published and consumed, a backup is taken, and
// again. In the copy each message that was confirmed before is in one queue at least; those that nobody touched are in order, with every property. The
// copy grows to a cluster of its own.
func TestABackupOfAClusterUnderLoad(t *testing.T) {
	c := startTrio(t)
	ch := c.nodes[0].channel()
	rings := []ring{{"letters", false}, {"clients", true}}
	tokens := map[string]bool{}
	for _, r := range rings {
		r.declare(t, ch)
		for i := range 600 {
			token := fmt.Sprint(r.name, " ", i)
			tokens[token] = true
			publish(t, ch, r.queue(i), token)
		}
	}
	if _, err := ch.QueueDeclare("still", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	for i := range 200 {
		put(t, ch, "", "still", complete(i))
	}
	v := newVictim("busy")
	over := make(chan struct{})
	var load sync.WaitGroup
	load.Go(func() { again(c.anywhere(1), over, func(ch *amqp.Channel) { v.produce(t, ch, func() {}) }) })
	load.Go(func() { again(c.anywhere(2), over, func(ch *amqp.Channel) { v.consume(t, ch) }) })
	for _, r := range rings {
		for i := range ringLength {
			load.Go(func() { again(c.anywhere(uint64(i)), over, func(ch *amqp.Channel) { r.move(i, ch) }) })
		}
	}
	total := func() int {
		v.mu.Lock()
		defer v.mu.Unlock()
		return v.total
	}
	var files []string
	for i := range 3 {
		from := total()
		within(t, clusterPatience, "publishing goes on", func() bool { return total() > from+1000 })
		file := filepath.Join(c.dir, fmt.Sprint("backup", i))
		said := command(t, "backup", "--data-dir", filepath.Join(c.dir, fmt.Sprint("n", i+1)), file)
		if !strings.Contains(said, "a backup of 3 nodes") {
			t.Error(said)
		}
		t.Log(said)
		files = append(files, file)
	}
	close(over)
	load.Wait()
	for _, p := range c.nodes {
		p.kill()
	}
	for i, file := range files {
		dir := filepath.Join(c.dir, fmt.Sprint("copy", i))
		command(t, "restore", file, dir)
		p := run(t, c.dir, "--data-dir", dir)
		searchRings(t, p, rings, tokens)
		stillThere(t, p)
		p.stop()
	}
	g := &growing{t: t, dir: t.TempDir(), watch: newWatch()}
	g.hold(3)
	command(t, "restore", files[0], filepath.Join(g.dir, "n1"))
	for range 3 {
		g.add()
	}
	g.sound(3, 6)
	searchRings(t, g.nodes[2], rings, tokens)
	stillThere(t, g.nodes[1])
}

// searchRings takes everything out of the rings until every message was seen.
func searchRings(t *testing.T, p *process, rings []ring, tokens map[string]bool) {
	t.Helper()
	missing := map[string]bool{}
	for token := range tokens {
		missing[token] = true
	}
	ch := p.channel()
	seen := 0
	defer func() {
		t.Logf("%d messages for %d, %d missing", seen, len(tokens), len(missing))
		for token := range missing {
			t.Errorf("%s is nowhere", token)
		}
	}()
	within(t, patience, "every message was seen", func() bool {
		for _, r := range rings {
			for i := range ringLength {
				for _, d := range all(t, ch, r.queue(i)) {
					seen++
					delete(missing, string(d.Body))
				}
			}
		}
		return len(missing) == 0
	})
}

// stillThere compares what nobody has touched.
func stillThere(t *testing.T, p *process) {
	t.Helper()
	list := all(t, p.channel(), "still")
	if len(list) != 200 {
		t.Errorf("%d messages of 200", len(list))
	}
	for i, d := range list {
		want := complete(i)
		if string(d.Body) != string(want.Body) || d.MessageId != want.MessageId || d.Headers["number"] != int32(i) || d.Redelivered ||
			d.Priority != want.Priority || !d.Timestamp.Equal(want.Timestamp) || d.Headers["i16"] != int16(-300) {
			t.Fatalf("message %d is %+v", i, d)
		}
	}
}

// TestABackupOfAClusterNeedsNoEtcd: it is wanted most when something is broken.
func TestABackupOfAClusterNeedsNoEtcd(t *testing.T) {
	l := startLosing(t)
	ch := l.nodes[0].channel()
	_, err := ch.QueueDeclare("still", true, false, false, false, nil)
	must(t, err)
	for i := range 200 {
		put(t, ch, "", "still", complete(i))
	}
	must(t, l.front.cmd.Process.Signal(syscall.SIGSTOP))
	defer func() { must(t, l.front.cmd.Process.Signal(syscall.SIGCONT)) }()

	file, dir := filepath.Join(l.dir, "backup"), filepath.Join(l.dir, "copy")
	command(t, "backup", "--data-dir", filepath.Join(l.dir, "n1"), file)
	command(t, "restore", file, dir)
	stillThere(t, run(t, l.dir, "--data-dir", dir))
}
