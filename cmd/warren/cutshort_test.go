package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestAResetThatWasKilled among its files ends at the next start, after which the node is a broker alone.
func TestAResetThatWasKilled(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "n1")
	for _, name := range []string{"reset-1/000002.log", "synced", "node-id", "etcd/member/snap/db"} {
		write(t, data, name, "")
	}
	write(t, data, "setting-aside.json", `{"to":"reset-1","names":["000002.log","node-id","etcd","cluster","synced"]}`)
	run(t, dir, "--data-dir", data, "--metrics-listen", "")
	if moved, _ := os.ReadDir(filepath.Join(data, "reset-1")); len(moved) != 4 {
		t.Errorf("set aside are %v", moved)
	}
}

// TestACertificateAfterAResetThatWasKilled is not taken for the one that was to be set aside.
func TestACertificateAfterAResetThatWasKilled(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 1), ports: freePorts(t, portsOfNode)}
	data := filepath.Join(c.dir, "n1")
	write(t, data, "reset-1/cluster/node.pem", "")
	write(t, data, "setting-aside.json", `{"to":"reset-1","names":["node-id","etcd","cluster","synced"]}`)
	c.join(0)
	c.begin(0)
	c.nodes[0].ready()
	command(t, "cluster", "token", "--data-dir", data)
}

// TestARestoreOntoANewDisk, which has a lost+found. Half of a restore does not pass for a whole.
func TestARestoreOntoANewDisk(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir()}
	data, file, disk := filepath.Join(c.dir, "n1"), filepath.Join(c.dir, "backup"), filepath.Join(c.dir, "disk")
	c.nodes = []*process{run(t, c.dir, "--data-dir", data, "--metrics-listen", "")}
	c.keep(0, "q")
	command(t, "backup", "--data-dir", data, file)
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	found := write(t, disk, "lost+found/#12", "")
	if p := launch(t, c.dir, "restore", write(t, c.dir, "cut", string(whole[:len(whole)-1])), disk); p.ends() != 1 || !fileExists(found) {
		t.Fatalf("a restore that fails: %s", p.stderr.String())
	}
	command(t, "restore", file, disk)
	c.nodes[0] = run(t, c.dir, "--data-dir", disk, "--metrics-listen", "")
	c.has(0, "q")
	c.nodes[0].stop()

	write(t, disk, "restore-unfinished", "")
	for _, tool := range []string{"verify", "export"} {
		if p := launch(t, c.dir, "store", tool, disk); p.ends() != 1 || !strings.Contains(p.stderr.String(), "did not end") {
			t.Errorf("%s of half a restore: %s", tool, p.stderr.String())
		}
	}
}

// TestAnInterruptedImportSaysHowFarItCame: that is where the next one goes on.
func TestAnInterruptedImportSaysHowFarItCame(t *testing.T) {
	c := &trio{t: t, dir: t.TempDir()}
	data := filepath.Join(c.dir, "n1")
	c.nodes = []*process{run(t, c.dir, "--data-dir", data, "--metrics-listen", "")}
	c.keep(0, "q")
	c.nodes[0].stop()
	line := command(t, "store", "export", data)
	c.nodes[0] = run(t, c.dir, "--data-dir", data, "--metrics-listen", "")

	var said output
	cmd := exec.CommandContext(t.Context(), binary, "store", "import", "--data-dir", data, "-")
	cmd.Stderr = &said
	in, err := cmd.StdinPipe()
	if err != nil || cmd.Start() != nil {
		t.Fatal(err)
	}
	fmt.Fprint(in, strings.Repeat(strings.TrimSpace(line)+"\n", 1500))
	eventually(t, "some are stored", func() bool { return strings.Contains(c.must(0, "list_queues"), "1001") })
	_ = cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); !strings.Contains(said.String(), "1000 messages imported, then: interrupted") {
		t.Errorf("%v: %s", err, said.String())
	}
}
