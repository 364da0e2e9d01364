package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// founders are two nodes of which each has run warren cluster init, and the first has started.
func founders(t *testing.T) *trio {
	c := &trio{t: t, dir: t.TempDir(), nodes: make([]*process, 2), ports: freePorts(t, 2*portsOfNode)}
	for i := range c.nodes {
		command(t, c.cluster(i, "init")...)
	}
	c.begin(0)
	c.nodes[0].ready()
	return c
}

// cluster gives the arguments of a warren cluster command on a node.
func (c *trio) cluster(i int, words ...string) []string {
	return slices.Concat([]string{"cluster"}, words, c.args(i))
}

// TestANodeOfAnotherClusterDoesNotJoinByAToken: it would go on with its own etcd, as a second cluster.
func TestANodeOfAnotherClusterDoesNotJoinByAToken(t *testing.T) {
	c := founders(t)
	c.keep(0, "q")
	c.begin(1)
	c.nodes[1].ready()
	token := strings.TrimSpace(command(t, "cluster", "token", "--data-dir", filepath.Join(c.dir, "n1")))
	if said := refusal(t, c.cluster(1, "join", token, c.ports[1])...); !strings.Contains(said, "a node of another cluster") {
		t.Errorf("join says %s", said)
	}
	c.must(1, "stop_app", "reset")
	c.join(1)
	c.must(1, "start_app")
	c.has(1, "q")
}

// TestAnInitBeforeAJoinLeavesNoKey, with which the node would renew its certificate.
func TestAnInitBeforeAJoinLeavesNoKey(t *testing.T) {
	c := founders(t)
	file := filepath.Join(c.dir, "n2", "cluster", "authority.pem")
	key, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c.join(1)
	if kept, _ := filepath.Glob(file + "*"); len(kept) != 1 || kept[0] == file {
		t.Errorf("after joining there are %q", kept)
	}
	write(t, filepath.Dir(file), "authority.pem", string(key)) // as an earlier version leaves it
	if said := refusal(t, c.cluster(1, "token")...); !strings.Contains(said, "has no authority") {
		t.Errorf("token says %s", said)
	}
}

// TestInitMakesNoSecondAuthority for a first node whose key was taken to a safe place.
func TestInitMakesNoSecondAuthority(t *testing.T) {
	c := founders(t)
	safe := filepath.Join(c.dir, "safe.pem")
	if err := os.Rename(filepath.Join(c.dir, "n1", "cluster", "authority.pem"), safe); err != nil {
		t.Fatal(err)
	}
	if said := refusal(t, c.cluster(0, "init")...); !strings.Contains(said, "lacks the key") {
		t.Errorf("init says %s", said)
	}
	if said := command(t, c.cluster(0, "init", "--authority", safe)...); !strings.Contains(said, "in order as it is") {
		t.Errorf("with the key it says %s", said)
	}
}
