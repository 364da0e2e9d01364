package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
)

// stored is a message of a load in one of its queues, or on its way there.
type stored struct {
	load  string
	queue int
	n     uint64
}

// backup takes a backup while the loads run, and restores it. It must contain every message that was confirmed before it and is still
// unacknowledged after it.
func (w *world) backup(r *rand.Rand) error {
	c := w.cluster
	file, dir := filepath.Join(c.dir, "backup"), filepath.Join(c.dir, "restored")
	if err := errors.Join(os.RemoveAll(file), os.RemoveAll(dir), c.awaitFullGroups()); err != nil {
		return err
	}
	before := w.owed()
	if err := c.run("backup", "--data-dir", c.nodes[r.IntN(len(c.nodes))].dir, file); err != nil {
		return c.unlessDamaged(err)
	}
	after := w.owed()
	if err := c.run("restore", file, dir); err != nil {
		return err
	}
	if err := w.export(dir, func(m stored) { delete(after, m) }); err != nil {
		return err
	}
	for m := range after {
		if before[m] {
			w.judge.breaks(ruleBackup, "load %s, queue %d: message %d", m.load, m.queue, m.n)
		}
	}
	return nil
}

// owed returns the messages that are confirmed and not acknowledged.
func (w *world) owed() map[stored]bool {
	all := map[stored]bool{}
	for _, c := range w.courses {
		if c.script == nil {
			c.missing(func(queue int, n uint64) { all[stored{c.name, queue, n}] = true })
		}
	}
	return all
}

// export visits the messages of a data directory.
func (w *world) export(dir string, visit func(stored)) error {
	cmd := w.cluster.command("store", "export", "--encryption-key-file", w.cluster.keyFile(), dir)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	for lines := json.NewDecoder(out); err == nil; {
		var line struct {
			Queue      string
			Properties struct {
				Load    string `json:"message_id"`
				Headers struct{ N uint64 }
			}
		}
		if err = lines.Decode(&line); err == nil {
			visit(stored{line.Properties.Load, w.place(line.Queue), line.Properties.Headers.N})
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if err := errors.Join(err, out.Close(), cmd.Wait()); err != nil {
		return fmt.Errorf("exporting %s: %w", dir, err)
	}
	return nil
}

// place returns the index of a queue among those of its load. Intermediate queues count as index 0.
func (w *world) place(name string) int {
	for _, c := range w.courses {
		if i := slices.IndexFunc(c.queues, func(q queue) bool { return q.name == name }); i >= 0 {
			return i
		}
	}
	return 0
}
