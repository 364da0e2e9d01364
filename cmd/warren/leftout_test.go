package main

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/warrenmq/warren/store"
	"github.com/warrenmq/warren/store/entries"
	"github.com/warrenmq/warren/store/keys"
)

// TestAMessageThatABackupHasLeftOut, because it could not be read, does not hold up its queue.
func TestAMessageThatABackupHasLeftOut(t *testing.T) {
	dir := t.TempDir()
	p := run(t, dir, "--data-dir", "data")
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	for _, body := range []string{"first", "second", "third"} {
		publish(t, ch, "q", body) // in an entry of its own
	}
	p.stop()
	s, err := store.Open(filepath.Join(dir, "data"), store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for group := uint64(1); group <= 2; group++ {
		err = errors.Join(err, entries.New(s, group).Salvage(0, func(r entries.Remains) bool {
			return !strings.Contains(string(r.Data), "second") || s.DB.Delete(keys.Generation{Group: group}.Entry(nil, r.Index), pebble.Sync) != nil
		}))
	}
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	ch = run(t, dir, "--data-dir", "data").channel()
	if err := ch.Qos(1, 0, false); err != nil {
		t.Fatal(err)
	}
	deliveries, err := ch.Consume("q", "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, body := range []string{"first", "third"} {
		select {
		case d := <-deliveries:
			if string(d.Body) != body || d.Ack(false) != nil {
				t.Fatalf("it gives %q, want %q", d.Body, body)
			}
		case <-time.After(patience):
			t.Fatalf("it does not give %q", body)
		}
	}
}
