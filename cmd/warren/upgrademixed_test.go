package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// TestUpgradeHalfDone: the first two nodes run this version, and the third the released one.
func TestUpgradeHalfDone(t *testing.T) {
	before := releasedBinary(t)
	r := &rolling{trio: &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), runs: map[int]string{0: before, 1: before, 2: before}}}
	r.hold(3)
	r.start()
	r.swap(0, binary)
	r.swap(1, binary)
	t.Run("search", r.searchAtTheRelease)
	t.Run("backup", r.restoreForTheRelease)
	t.Run("drain", r.drainAndRollBack)
	t.Run("too late", r.rollBackTooLate)
}

// swap stops a node, and starts it with another binary.
func (r *rolling) swap(node int, binary string) {
	r.t.Helper()
	r.nodes[node].stop()
	r.runs[node] = binary
	r.begin(node)
	r.nodes[node].ready()
	r.strong()
}

// searchAtTheRelease: who looks into a queue that the released version leads is told which node to upgrade.
func (r *rolling) searchAtTheRelease(t *testing.T) {
	old := r.at(t, 2)
	_, err := old.QueueDeclare("old", false, false, true, false, nil) // an exclusive one stays on its node
	old.must(err)
	for _, path := range []string{"messages", "messages?match=body+~+a", "messages/export", "deaths"} {
		status, said := r.api(t, 0, "GET", "queues/%2F/old/"+path, nil)
		if status != 503 || !strings.Contains(fmt.Sprint(said), "upgrade node n3") {
			t.Errorf("%s: %d %v", path, status, said)
		}
	}
}

// restoreForTheRelease: the released version cannot serve the groups of a cluster alone, so it refuses what was restored from one.
func (r *rolling) restoreForTheRelease(t *testing.T) {
	dir := t.TempDir()
	file, data := filepath.Join(dir, "backup"), filepath.Join(dir, "data")
	ch := r.at(t, 0)
	_, err := ch.QueueDeclare("kept", true, false, false, false, nil)
	ch.must(err)
	publish(t, ch.Channel, "kept", "a")
	command(t, "backup", "--data-dir", filepath.Join(r.dir, "n1"), file)
	command(t, "restore", file, data)
	p := launchCommand(t, dir, []string{*released, "--listen", "127.0.0.1:0", "--management-listen", "", "--metrics-listen", "", "--data-dir", data})
	if code, said := p.ends(), p.stderr.String(); code != 1 || !strings.Contains(said, "a newer Warren has written") {
		t.Errorf("the released version ends with %d: %s", code, said)
	}
	if got := drain(t, run(t, dir, "--data-dir", data), "kept"); len(got) != 1 {
		t.Errorf("the restored queue has %q", got)
	}
}

// drainAndRollBack: a node that was drained serves clients after its restart, also with the released version.
func (r *rolling) drainAndRollBack(t *testing.T) {
	if said, code := r.tool(1, "rabbitmq-upgrade", "drain"); code != 0 {
		t.Fatal(said)
	}
	r.swap(1, *released)
	r.at(t, 1)
}

// rollBackTooLate: a node that was down when the upgrade was finalised starts with the released version. The doctor says why nobody hears it.
func (r *rolling) rollBackTooLate(t *testing.T) {
	r.swap(1, binary)
	r.swap(2, binary)
	r.nodes[2].stop()
	r.does(t, 0, "PUT", "feature-flags/all/enable", nil)
	r.runs[2] = *released
	r.begin(2)
	r.nodes[2].ready()
	within(t, patience, "the doctor names the node's version", func() bool {
		return strings.Contains(fmt.Sprint(r.does(t, 0, "GET", "warren/doctor", nil)), "node n3 runs the first release")
	})
	r.swap(2, binary)
}

// TestUpgradeOfAFrontendFirst: it forgets nodes, though the released version removes no member of etcd for it. One upgraded member is enough for that.
func TestUpgradeOfAFrontendFirst(t *testing.T) {
	before := releasedBinary(t)
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 3), runs: map[int]string{0: before, 1: before, 2: before}}
	c.hold(3)
	c.start()
	c.addWithoutEtcd("--role", "frontend")
	c.addWithoutEtcd("--role", "frontend")
	c.nodes[4].stop()
	c.nodes[2].stop()
	c.must(3, "forget_cluster_node n5", "forget_cluster_node n3")
	c.expect(3, "forget_cluster_node n9", 69, "there is no node n9")
	c.nodes[1].stop()
	c.runs[1] = binary
	c.begin(1)
	c.nodes[1].ready()
	within(t, clusterPatience, "the frontend has the member removed", func() bool {
		_, code := c.ctl(3, "forget_cluster_node", "n3")
		return code == 0
	})
	c.expect(1, "forget_cluster_node n3", 69, "there is no node n3")
}
