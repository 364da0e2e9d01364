package main

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestARestoredStreamGoesOnAsTheOriginal, with the same offsets, arrival times and segments.
func TestARestoredStreamGoesOnAsTheOriginal(t *testing.T) {
	t.Run("single", func(t *testing.T) {
		dir := t.TempDir()
		compareRestoredStream(t, run(t, dir, "--data-dir", "data"), filepath.Join(dir, "data"))
	})
	t.Run("cluster", func(t *testing.T) {
		c := startTrio(t)
		compareRestoredStream(t, c.nodes[0], filepath.Join(c.dir, "n1"))
	})
}

func compareRestoredStream(t *testing.T, original *process, data string) {
	const batch = 25 // a segment has 10 messages, and three closed ones are kept
	limits := amqp.Table{"x-queue-type": "stream", "x-max-length-bytes": int64(35_000), "x-stream-max-segment-size-bytes": int64(10_000)}
	if _, err := original.channel().QueueDeclare("s", true, false, false, false, limits); err != nil {
		t.Fatal(err)
	}
	fill := func(p *process, from int) {
		ch := p.channel()
		for n := from; n < from+batch; n++ {
			put(t, ch, "", "s", amqp.Publishing{MessageId: fmt.Sprint(n), Body: make([]byte, 1000)})
		}
	}
	fill(original, 0)
	fill(original, batch)
	dir := t.TempDir()
	command(t, "backup", "--data-dir", data, filepath.Join(dir, "backup"))
	command(t, "restore", filepath.Join(dir, "backup"), filepath.Join(dir, "copy"))
	restored := run(t, dir, "--data-dir", "copy")
	arrivals := func(data string) []string {
		body := command(t, "ctl", "--data-dir", data, "browse_queue", "s", "--count", "50", "--formatter", "json")
		return regexp.MustCompile(`"came": ?\d+`).FindAllString(body, -1)
	}
	if had, has := arrivals(data), arrivals(filepath.Join(dir, "copy")); len(had) != 40 || !slices.Equal(had, has) {
		t.Errorf("the arrival times were %v and are %v", had, has)
	}
	for _, p := range []*process{original, restored} {
		wantStreamBegins(t, p, map[any]int64{"first": 10, int64(33): 33, "last": 2*batch - 1})
		fill(p, 2*batch)
		wantStreamBegins(t, p, map[any]int64{"first": 40, "last": 3*batch - 1})
	}
}

// wantStreamBegins checks the first message that a reader of the stream s gets, for each x-stream-offset.
func wantStreamBegins(t *testing.T, p *process, offsets map[any]int64) {
	t.Helper()
	for from, want := range offsets {
		ch := p.channel()
		if err := ch.Qos(1, 0, false); err != nil {
			t.Fatal(err)
		}
		deliveries, err := ch.Consume("s", "", false, false, false, false, amqp.Table{"x-stream-offset": from})
		if err != nil {
			t.Fatal(err)
		}
		select {
		case d := <-deliveries:
			if got := d.Headers["x-stream-offset"]; got != want || d.MessageId != fmt.Sprint(want) {
				t.Errorf("from %v: message %s at offset %v, want %d", from, d.MessageId, got, want)
			}
		case <-time.After(patience):
			t.Fatalf("nothing comes from %v", from)
		}
	}
}
