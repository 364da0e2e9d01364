package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// buildADayBehind builds a broker that behaves as if the system clock had jumped ahead by a day right after its start.
func buildADayBehind(t *testing.T) string {
	t.Helper()
	const file, start = "../../broker/clock.go", "start.UnixMilli()"
	source, err := os.ReadFile(file)
	must(t, err)
	if strings.Count(string(source), start) != 1 {
		t.Fatalf("%s does not have %s once", file, start)
	}
	dir := t.TempDir()
	write(t, dir, "clock.go", strings.Replace(string(source), start, start+" - 86_400_000", 1))
	write(t, dir, "overlay.json", fmt.Sprintf(`{"Replace": {%q: %q}}`, file, filepath.Join(dir, "clock.go")))
	program := filepath.Join(dir, "warren")
	args := slices.Concat([]string{"build"}, buildFlags, []string{"-overlay", filepath.Join(dir, "overlay.json"), "-o", program, "."})
	if said, err := exec.Command("go", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	return program
}

// TestClocksThatJumpedWhileTheClusterRan expire nothing when all nodes start again, as after a night in which their machine was suspended.
func TestClocksThatJumpedWhileTheClusterRan(t *testing.T) {
	const queues, hour = 100, 3_600_000 // queues are placed at random: so many leave out none of six groups
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3)}
	c.hold(3)
	behind := buildADayBehind(t)
	c.runs = map[int]string{0: behind, 1: behind, 2: behind}
	c.start()
	ch := c.nodes[0].channel()
	for i := range queues {
		_, err := ch.QueueDeclare(fmt.Sprint(i), true, false, false, false, amqp.Table{"x-queue-type": "quorum", "x-message-ttl": hour, "x-expires": hour})
		must(t, err)
		publish(t, ch, fmt.Sprint(i), "kept")
	}
	for i := range queues {
		awaitLagNoted(t, ch, fmt.Sprint("stream ", i), time.Now().Add(-time.Minute))
	}

	for _, p := range c.nodes {
		p.kill()
	}
	c.runs = nil
	for i := range c.nodes {
		c.begin(i)
	}
	for _, p := range c.nodes {
		p.ready()
	}
	for i := range queues {
		within(t, clusterPatience, "the message is there", func() bool {
			conn := c.nodes[0].dial()
			defer conn.Close()
			ch, err := conn.Channel()
			must(t, err)
			d, _, _ := ch.Get(fmt.Sprint(i), false) // fails until the group has a leader
			return string(d.Body) == "kept"
		})
	}
}
