package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// under gives every file and directory in one.
func under(t *testing.T, dir string) (all []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		all = append(all, path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// refusesToStart starts a broker that does not begin, and says why in one line.
func refusesToStart(t *testing.T, dir, why string) {
	t.Helper()
	before := under(t, dir)
	p := launch(t, t.TempDir(), "--listen", "127.0.0.1:0", "--management-listen", "127.0.0.1:0", "--data-dir", dir)
	if code, said := p.ends(), p.stderr.String(); code != 1 || strings.Count(said, "\n") != 1 || !strings.Contains(said, why) {
		t.Errorf("exit code %d: %s", code, said)
	}
	if after := under(t, dir); !slices.Equal(before, after) {
		t.Errorf("%q became %q", before, after)
	}
}

// TestTheDataOfRabbitMQIsRefused: a broker that begins beside it would look as if all queues were gone.
func TestTheDataOfRabbitMQIsRefused(t *testing.T) {
	home := t.TempDir()
	node := filepath.Join(home, "mnesia", "rabbit@host")
	for _, dir := range []string{"quorum", "msg_stores", "coordination"} {
		if err := os.MkdirAll(filepath.Join(node, dir), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{home, filepath.Dir(node), node} {
		refusesToStart(t, dir, "holds the data of RabbitMQ")
		if said, code := verify(t, dir); code != 1 || !strings.Contains(said, "holds the data of RabbitMQ") {
			t.Errorf("exit code %d: %s", code, said)
		}
	}
}

// remove removes the files of a directory with such names.
func remove(t *testing.T, dir, pattern string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		err = errors.Join(err, os.Remove(file))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestABrokerDoesNotBeginAnewOverItsData: without the small file that names the others, it says how to make that anew.
func TestABrokerDoesNotBeginAnewOverItsData(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	p := run(t, filepath.Dir(dir), "--data-dir", dir)
	ch := p.channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "q", "one", "two")
	p.stop()
	remove(t, dir, "marker.manifest*")
	refusesToStart(t, dir, "make an empty one called marker.manifest.")
	said, code := verify(t, dir)
	if code != 1 || !strings.Contains(said, "make an empty one called marker.manifest.") || !strings.Contains(said, "damaged in 1 place,") {
		t.Errorf("exit code %d: %s", code, said)
	}
	_, name, _ := strings.Cut(said, "make an empty one called ")
	name, _, _ = strings.Cut(name, "\n")
	if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	p = run(t, filepath.Dir(dir), "--data-dir", dir)
	if got := drain(t, p, "q"); !slices.Equal(got, []string{"one", "two"}) {
		t.Errorf("left is %q", got)
	}
}

// TestANodesDirectoryKeepsItsPlace: one of a cluster is not started alone, where all its queues would count as deleted, nor as another node.
func TestANodesDirectoryKeepsItsPlace(t *testing.T) {
	g := &growing{t: t, dir: t.TempDir(), nodes: make([]*process, 1)}
	g.hold(1)
	g.join(0)
	g.begin(0)
	g.nodes[0].ready()
	ch := g.nodes[0].channel()
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "q", "one")
	g.nodes[0].stop()
	dir := filepath.Join(g.dir, "n1")
	refusesToStart(t, dir, "that of a node of a cluster")
	id, err := os.ReadFile(filepath.Join(dir, "node-id"))
	if err != nil {
		t.Fatal(err)
	}
	remove(t, dir, "node-id")
	g.begin(0)
	if code, said := g.nodes[0].ends(), g.nodes[0].stderr.String(); code != 1 || !strings.Contains(said, "the file node-id is missing") {
		t.Errorf("exit code %d: %s", code, said)
	}
	if err := os.WriteFile(filepath.Join(dir, "node-id"), id, 0o600); err != nil {
		t.Fatal(err)
	}
	g.begin(0)
	g.nodes[0].ready()
	if got := drain(t, g.nodes[0], "q"); !slices.Equal(got, []string{"one"}) {
		t.Errorf("left is %q", got)
	}
}

// TestANodeIsRidOfAMissingFile: whatever is missing, one of three nodes gets everything from the others; what is left is set aside.
func TestANodeIsRidOfAMissingFile(t *testing.T) {
	c := startTrio(t)
	ch := c.nodes[0].channel()
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	want := make([]string, 20)
	for i := range want {
		want[i] = strings.Repeat(string(rune('a'+i)), 2000+i/19*longBody)
		confirmed, err := ch.PublishWithDeferredConfirm("", "q", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(want[i])})
		if err != nil || !confirmed.Wait() {
			t.Fatal("not confirmed", err)
		}
	}
	dir := filepath.Join(c.dir, "n3")
	for _, file := range []string{"*.values", "*.blob", "MANIFEST-*", "marker.manifest*", "*.sst"} {
		c.nodes[2].stop()
		c.begin(2)
		c.nodes[2].ready() // what was in the log is in tables from now on
		c.nodes[2].stop()
		remove(t, dir, file)
		c.begin(2)
		within(t, clusterPatience, "the node begins anew without "+file, func() bool {
			aside, err := filepath.Glob(filepath.Join(dir, "damaged-*"))
			return err == nil && len(aside) == 1 && strings.Contains(c.nodes[2].stdout.String(), "Server startup complete")
		})
		within(t, clusterPatience, "nothing is wrong", func() bool {
			said, _ := c.ctl(2, "doctor")
			return said == "nothing is wrong with 3 nodes and 6 groups\n"
		})
		aside, err := filepath.Glob(filepath.Join(dir, "damaged-*"))
		if err == nil {
			err = os.RemoveAll(aside[0])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got := drain(t, c.nodes[2], "q"); !slices.Equal(got, want) {
		t.Errorf("%d messages are left", len(got))
	}
}

// TestTheControlSocketTakesThePlaceOfNoFile, which may be one of the store, or the master key.
func TestTheControlSocketTakesThePlaceOfNoFile(t *testing.T) {
	file := newKey(t, 1)
	p := launch(t, t.TempDir(), "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "", "--control-socket", file)
	if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, "give control_socket another path") {
		t.Errorf("exit code %d: %s", code, said)
	}
	if key, err := os.ReadFile(file); err != nil || len(key) == 0 {
		t.Errorf("the file has %q: %v", key, err)
	}
}

// TestTheControlSocketTakesBackItsOwnName, which a power cut on ext4 without a journal leaves to a removed file.
func TestTheControlSocketTakesBackItsOwnName(t *testing.T) {
	dir := t.TempDir()
	socket := write(t, dir, "data/control.sock", "[Version]\n")
	defer run(t, dir, "--data-dir", "data", "--metrics-listen", "").stop()
	if info, err := os.Lstat(socket); err != nil || info.Mode().Type() != os.ModeSocket {
		t.Errorf("it is %v: %v", info, err)
	}
}
